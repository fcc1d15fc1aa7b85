package project

import (
	"path"
	"strings"
)

const anonymousPrefix = "the volume at "

// AnonymousVolume returns the name that Service.Data has for the anonymous volume at a target.
func AnonymousVolume(service, target string) string {
	return anonymousPrefix + path.Clean(target) + " of " + service
}

// IsAnonymousVolume reports whether a name in Service.Data stands for an anonymous volume.
func IsAnonymousVolume(name string) bool { return strings.HasPrefix(name, anonymousPrefix) }

// RenameData returns what Service.Data calls a place after its service has got another name.
func RenameData(name, from, to string) string {
	if rest, isOwn := strings.CutSuffix(name, " of "+from); isOwn && IsAnonymousVolume(name) {
		return rest + " of " + to
	}
	return name
}
