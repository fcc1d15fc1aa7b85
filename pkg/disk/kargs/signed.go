package kargs

import (
	"slices"
	"strings"
)

const (
	// Signed is the kernel parameter of an image that its owner has signed.
	Signed = "corebox.signed"
	// SignedEnd closes the command line of such an image. systemd-stub appends what addons and
	// SMBIOS supply, and Linux takes nothing after "--" for a parameter of its own.
	SignedEnd = " " + Signed + " --"
)

// InEffect reports whether a command line has what the edit adds, and nothing that it removes.
func (e Edit) InEffect(commandLine string) bool {
	set := func(line string) []string { return slices.Compact(slices.Sorted(strings.FieldsSeq(line))) }
	return slices.Equal(set(commandLine), set(e.Apply(commandLine)))
}
