package main

import (
	"bytes"
	"debug/elf"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/image/root"
)

// builderFor prepares a build folder of its own that shares only the unpacked packages
// with the real one, so that modules and indexes are made anew.
func builderFor(t *testing.T) *builder {
	t.Helper()
	need.Long(t)
	t.Chdir("../..") // the lists are found from the top folder
	dir := t.TempDir()
	unpacked, err := filepath.Abs("build/apt/unpacked")
	if err != nil {
		t.Fatal(err)
	}
	for _, made := range []string{unpacked, filepath.Join(dir, "apt")} {
		if err := os.MkdirAll(made, 0o777); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(unpacked, filepath.Join(dir, "apt/unpacked")); err != nil {
		t.Fatal(err)
	}
	compile(t, dir)
	return &builder{build: dir, out: dir, version: "1.2.3", arch: arch.Host(), flavor: defaultFlavor, formats: "raw", start: time.Now()}
}

// compile makes the two binaries in a folder.
func compile(t *testing.T, dir string) {
	t.Helper()
	if out, err := exec.Command("make", "build", "OUT="+dir).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

// TestSystem looks at the root without an image of it.
func TestSystem(t *testing.T) {
	b := builderFor(t)
	s, err := b.base()
	if err != nil {
		t.Fatal(err)
	}
	tree, err := b.system(s)
	if err != nil {
		t.Fatal(err)
	}
	t.Run("programs and links", func(t *testing.T) { testPrograms(t, s, tree) })
	t.Run("complete", func(t *testing.T) { testComplete(t, s, tree) })
	t.Run("extra files", func(t *testing.T) { testExtra(t, *b, s) })
	t.Run("directives of systemd", func(t *testing.T) { testDirectives(t, tree) })
	t.Run("licences", func(t *testing.T) { testLicences(t, tree) })
	t.Run("exposure of units", func(t *testing.T) { testExposure(t, s, tree) })
}

// testLicences looks for the licence of something from each source.
func testLicences(t *testing.T, tree *root.Tree) {
	notices, _ := tree.Get("usr/share/corebox/copyright")
	for _, name := range []string{"systemd", "linux-image-", "Go", "github.com/sirupsen/logrus/LICENSE", "github.com/klauspost/compress/zstd/internal/xxhash/LICENSE.txt"} {
		if !bytes.Contains(notices.Data, []byte("==> "+name)) {
			t.Errorf("the image does not hold the licence of %s", name)
		}
	}
}

// testPrograms walks the root: every program is corebox or systemd's, every link leads
// somewhere.
func testPrograms(t *testing.T, s *base, tree *root.Tree) {
	var systemd []string
	for _, name := range []string{"systemd", "systemd-timesyncd", "udev"} {
		dir, err := s.dir(name)
		if err != nil {
			t.Fatal(err)
		}
		systemd = append(systemd, dir+"/")
	}
	for _, name := range tree.Names() {
		f, _ := tree.Get(name)
		switch {
		case f.Link != "":
			made := strings.HasPrefix(f.Link, "/run/") || strings.HasPrefix(f.Link, "/proc/") || strings.Contains(f.Link, "../proc/") || strings.HasPrefix(f.Link, "var/") || strings.Contains(f.Link, "../var/") || strings.Contains(f.Link, "../run/")
			if tree.Resolve(name) == "" && !made {
				t.Errorf("/%s leads to %s, which is not there", name, f.Link)
			}
		case name == "usr/bin/corebox" || !program(t, name, f):
		case !slices.ContainsFunc(systemd, func(dir string) bool { return strings.HasPrefix(f.From, dir) }):
			t.Errorf("/%s is a program that is neither corebox nor systemd's", name)
		}
	}
}

// program tells executables from libraries, modules and data.
func program(t *testing.T, name string, f root.File) bool {
	if !f.Mode.IsRegular() || strings.HasPrefix(name, "usr/lib/modules/") || strings.Contains(filepath.Base(name), ".so") {
		return false
	}
	data := f.Data
	if f.From != "" {
		var err error
		if data, err = os.ReadFile(f.From); err != nil {
			t.Fatal(err)
		}
	}
	own := strings.HasPrefix(name, "usr/lib/corebox/") // scripts for corebox's own sh
	return bytes.HasPrefix(data, []byte(elf.ELFMAG)) || f.Mode&0o111 != 0 && !own
}
