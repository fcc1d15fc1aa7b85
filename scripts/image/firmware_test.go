package main

import (
	"bytes"
	"testing"
)

func TestMicrocodeIsAligned(t *testing.T) {
	for _, vendor := range []string{"GenuineIntel", "AuthenticAMD"} {
		updates := []byte("the updates")
		archive, err := microcodeArchive(vendor, updates)
		if err != nil {
			t.Fatal(err)
		}
		start := bytes.Index(archive, []byte("070701")) // the kernel looks at multiples of 4
		if start%4 != 0 || bytes.Index(archive, updates)%16 != 0 || len(archive)%16 != 0 {
			t.Errorf("%s: misaligned: %q", vendor, archive)
		}
	}
}
