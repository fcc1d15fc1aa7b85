package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/image/root"
)

// extraDir makes a directory of extra files. A text that begins with "-> " makes a link.
func extraDir(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		file := filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(file), 0o755)
		if err != nil {
			t.Fatal(err)
		}
		if target, ok := strings.CutPrefix(text, "-> "); ok {
			err = os.Symlink(target, file)
		} else {
			err = os.WriteFile(file, []byte(text), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestExtraFilesThatANodeWouldNotSee(t *testing.T) {
	for name, want := range map[string]string{
		"etc/app.conf":       "",
		"DATA/README":        "",
		"var/lib/app":        "mounts another file system at /var",
		"opt/bin/tool":       "/opt is a link to var/opt",
		"lib/firmware/a.bin": "/lib is a link to usr/lib",
		"usr/lib/os-release": "only the image builder",
		"etc/corebox":        "cannot replace a directory",
		"etc/machine-id/x":   "cannot replace a directory",
	} {
		tree := root.NewTree()
		frame(tree)
		err := (&builder{extra: extraDir(t, map[string]string{name: ""})}).addExtra(tree)
		if want == "" && (err != nil || !tree.Has(name)) {
			t.Errorf("%s was not added: %v", name, err)
		}
		if want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
	if err := (&builder{extra: filepath.Join(t.TempDir(), "absent")}).addExtra(root.NewTree()); err == nil {
		t.Error("a directory that does not exist was accepted")
	}
}

// testExtra adds one of Debian's modules as if it were the owner's: it needs another module
// and firmware.
func testExtra(t *testing.T, b builder, s *base) {
	need.Programs(t, "xz")
	linux, err := s.linux()
	if err != nil {
		t.Fatal(err)
	}
	kernelDir := "usr/lib/modules/" + s.kernel
	driver, err := exec.Command("xz", "-dc", filepath.Join(linux, kernelDir, "kernel/drivers/net/usb/kaweth.ko.xz")).Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ name, text, want string }{
		{"usr/lib/modules/5.10.0/extra/own.ko", string(driver), "expected uncompressed .ko files in " + kernelDir},
		{kernelDir + "/extra/own.ko", strings.ReplaceAll(string(driver), "vermagic=6", "vermagic=5"), "was built for the kernel"},
		{kernelDir + "/extra/own.ko", "text", "not a kernel module"},
		{"modules", "no_such_driver\n", "cannot find module no_such_driver"},
		{"modules", "sctp exfat\n", "expected one module a line"},
	} {
		b.extra = extraDir(t, map[string]string{c.name: c.text})
		if _, err := b.base(); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}

	b.extra = extraDir(t, map[string]string{
		kernelDir + "/extra/own.ko": string(driver), "modules": "exfat\n", "etc/issue": "ours\n", "DATA": "-> var/srv",
	})
	if s, err = b.base(); err != nil {
		t.Fatal(err)
	}
	if _, err := b.system(s); err == nil || !strings.Contains(err.Error(), "firmware kaweth/new_code.bin") {
		t.Errorf("a driver without its firmware: %v", err)
	}
	if err := os.WriteFile(filepath.Join(b.extra, "left-out"), []byte("firmware: a test\n\tkaweth/*\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	tree, err := b.system(s)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		kernelDir + "/modules.dep": "extra/own.ko: kernel/drivers/usb/core/usbcore.ko", kernelDir + "/modules.alias": " exfat\n", "etc/issue": "ours\n",
	} {
		f, _ := tree.Get(name)
		if data, err := f.Contents(); err != nil || !strings.Contains(string(data), want) {
			t.Errorf("/%s lacks %q: %v", name, want, err)
		}
	}
	if !tree.Has("DATA") || tree.Has("modules") || tree.Has("left-out") {
		t.Error("the root should have the link DATA, and neither of the lists")
	}
}
