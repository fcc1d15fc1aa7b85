package project

import (
	"cmp"
	"path"
	"strings"
)

// SharedAcrossGroups is SharedWith for a writer of another group, whose relative paths and anonymous volumes are its own.
// On different nodes, only a network file system can be shared.
func (s Service) SharedAcrossGroups(writer Service, isOnSameNode bool) string {
	all, exports := writer.Data, writer.exports()
	for _, data := range all {
		for _, export := range s.exports() {
			if written := exports[data]; written != "" && (contains(written, export) || contains(export, written)) {
				return data
			}
		}
		writer.Data = []string{data}
		isOfNode := path.IsAbs(data) || strings.HasPrefix(data, volumePrefix) && !IsAnonymousVolume(data)
		if isOnSameNode && isOfNode && s.SharedWith(writer) != "" {
			return data
		}
	}
	return ""
}

// exports returns the HOST/PATH of each volume on a network file system, by the volumes' names in Data.
func (s Service) exports() map[string]string {
	found := map[string]string{}
	for _, volume := range s.Volumes() {
		_, address, _ := strings.Cut(","+volume.Options["o"], ",addr=")
		address, _, _ = strings.Cut(address, ",")
		if host, dir, isNFS := strings.Cut(volume.Options["device"], ":/"); isNFS {
			found[volumePrefix+volume.Name] = path.Join(cmp.Or(address, host), dir)
		}
		if export, isCIFS := strings.CutPrefix(volume.Options["device"], "//"); isCIFS {
			found[volumePrefix+volume.Name] = path.Clean(export)
		}
	}
	return found
}
