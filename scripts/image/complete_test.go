package main

import (
	"slices"
	"testing"

	"github.com/corebox-os/corebox/scripts/image/internal/needs"
	"github.com/corebox-os/corebox/scripts/image/root"
)

// testComplete takes files out of the real root, and sees that the check notices each.
func testComplete(t *testing.T, s *base, tree *root.Tree) {
	removed := map[string]needs.Kind{
		"usr/lib/udev/scsi_id":               needs.Program,
		"usr/lib/modprobe.d/systemd.conf":    needs.File,
		s.arch.Libraries() + "/libkmod.so.2": needs.Library,
	}
	damaged := root.NewTree()
	for _, name := range tree.Names() {
		if f, _ := tree.Get(name); removed[name] == "" {
			damaged.Put(name, f)
		}
	}
	missing, err := s.missing(damaged)
	if err != nil {
		t.Fatal(err)
	}
	omissions, err := needs.ReadOmissions("rootfs/left-out", s.arch)
	if err != nil {
		t.Fatal(err)
	}
	unexplained := needs.Unexplained(missing, omissions)
	for name, kind := range removed {
		if !slices.ContainsFunc(unexplained, func(need needs.Need) bool { return need.Kind == kind }) {
			t.Errorf("the %s /%s can go unnoticed; found only %v", kind, name, unexplained)
		}
	}
	for _, omission := range omissions {
		if !slices.ContainsFunc(missing, omission.Covers) {
			t.Errorf("no absent %s matches %s: remove it from rootfs/left-out", omission.Kind, omission.Pattern)
		}
	}
}
