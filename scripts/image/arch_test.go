package main

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/scripts/image/debian"
	"github.com/corebox-os/corebox/scripts/image/root"
)

// A package that is added to a list must reach both locks, or the other architecture's build fails.
func TestLocksHaveTheListedPackages(t *testing.T) {
	t.Chdir("../..")
	for _, a := range arch.All() {
		listed, err := listedPackages(a)
		if err != nil {
			t.Fatal(err)
		}
		lock, err := debian.ReadLock(debian.LockFile(a))
		if err != nil {
			t.Fatal(err)
		}
		var pinned []string
		for _, p := range lock {
			if slices.Contains(listed, p.Asked()) || !debian.IsLibrary(p.Name) { // extensions bring libraries
				pinned = append(pinned, p.Asked())
			}
		}
		slices.Sort(pinned)
		if !slices.Equal(listed, pinned) {
			t.Errorf("%s pins\n%s, and the lists name\n%s: run 'make lock'", debian.LockFile(a), pinned, listed)
		}
	}
}

func TestExtraProgramOfTheOtherArchitecture(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile(self)
	if err != nil {
		t.Fatal(err)
	}
	extra := extraDir(t, map[string]string{"usr/bin/tool": string(program)})
	firmware := extraDir(t, map[string]string{firmwareDir + "/card.elf": string(program)})
	for _, a := range arch.All() {
		err := (&builder{arch: a, extra: extra}).addExtra(root.NewTree())
		refused := err != nil && strings.Contains(err.Error(), "it was built for "+string(arch.Host()))
		if refused != (a != arch.Host()) {
			t.Errorf("in an image for %s: %v", a, err)
		}
		if err := (&builder{arch: a, extra: firmware}).addExtra(root.NewTree()); err != nil {
			t.Errorf("as firmware in an image for %s: %v", a, err)
		}
	}
}
