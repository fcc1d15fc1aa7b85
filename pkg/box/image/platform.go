package image

import (
	"runtime"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// Platform is what this machine runs.
func Platform() v1.Platform { return v1.Platform{OS: "linux", Architecture: runtime.GOARCH} }

// Fits says whether this machine runs programs for p. The variant, such as v8 of arm64, is
// not looked at.
func Fits(p v1.Platform) bool { return p.OS == "linux" && p.Architecture == runtime.GOARCH }

// Runs says whether a machine can run an image's programs without an emulator. An image that does not
// say what it is for gets the benefit of the doubt.
func Runs(machine v1.Platform, c *v1.ConfigFile) bool {
	narrow := map[string]string{"amd64": "386", "arm64": "arm"}[machine.Architecture]
	return (c.OS == "" || c.OS == machine.OS) && (machine.Architecture == "" || slices.Contains([]string{"", machine.Architecture, narrow}, c.Architecture))
}
