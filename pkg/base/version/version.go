// Package version holds the version of this build. The linker writes it from the
// file VERSION (see the Makefile); a plain `go build` is "dev".
package version

// Version is a semantic version without a leading v.
var Version = "dev"
