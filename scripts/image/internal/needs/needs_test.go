package needs

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/base/kmod"
	"github.com/corebox-os/corebox/scripts/image/root"
)

func write(t *testing.T, dir, name, text string) string {
	t.Helper()
	file := filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return file
}

func brief(all []Need) string {
	var words []string
	for _, need := range all {
		words = append(words, string(need.Kind)+" "+need.Name)
	}
	return strings.Join(words, ", ")
}

func TestMissing(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "modules.dep", "kernel/loop.ko:\n")
	write(t, dir, "modules.builtin", "kernel/fuse.ko\n")
	modules, err := kmod.Open(dir, kmod.Config{})
	if err != nil {
		t.Fatal(err)
	}
	const unit, rules = "usr/lib/systemd/system/a.service", "etc/udev/rules.d/a.rules"
	for _, c := range []struct{ file, text, want string }{
		{unit, "ExecStart=/usr/bin/here\nExecStop=-here now\nExecReload=/bin/here\nExecStart=\n", ""},
		{unit, "ExecStartPre = -+/sbin/gone -v\nExecStop=\\\n  gone\n# ExecStart=/bin/comment", "program /sbin/gone, program /usr/bin/gone"},
		{unit, "ExecStart=/opt/bin/later\nExecStop=/usr/local/bin/later\nExecReload=/usr/bin/%i", ""},
		{unit, "Wants=a.service dev-sda.device x@1.socket\nAfter=gone.target", "unit x@.socket"},
		{unit, "Wants=modprobe@loop.service modprobe@fuse.service modprobe@drm.service", "module drm"},
		{"etc/systemd/system/a.service.d/b.conf", "Requires=gone.service", "unit gone.service"},
		{rules, `KERNEL=="sd*", IMPORT{program}="scsi_id -d $devnode", RUN+="/usr/bin/here"`, "program /usr/lib/udev/scsi_id"},
		{rules, `PROGRAM=="ata_id", IMPORT{builtin}="blkid", RUN+="$env{REMOVE_CMD}"`, "program /usr/lib/udev/ata_id"},
		{rules, `RUN{builtin}+="kmod load loop sg", ENV{SYSTEMD_WANTS}+="b@%k.service"`, "module sg, unit b@.service"},
		{"etc/modules-load.d/a.conf", "# comment\nloop\nzfs\n", "module zfs"},
		{"usr/bin/script", "#!/usr/bin/python3 -u\n", "program /usr/bin/python3"},
	} {
		tree := root.NewTree()
		tree.Symlink("bin", "usr/bin")
		tree.Text("usr/bin/here", nil)
		tree.Text("usr/lib/systemd/system/modprobe@.service", nil)
		tree.Put(c.file, root.File{Mode: 0o755, Data: []byte(c.text)})
		missing, err := Missing(tree, modules)
		if got := brief(missing); err != nil || got != c.want {
			t.Errorf("%q: got %q (%v), want %q", c.text, got, err, c.want)
		}
	}
}

func TestUntaken(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"usr/lib/taken.conf", "usr/lib/forgotten.conf", "usr/share/doc/README"} {
		write(t, dir, name, "")
	}
	tree := root.NewTree()
	tree.Text("usr/lib/taken.conf", nil)
	untaken, err := Untaken(tree, "udev", dir)
	if got := brief(untaken); err != nil || got != "file /usr/lib/forgotten.conf" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestOmissions(t *testing.T) {
	omissions, err := ReadOmissions(write(t, t.TempDir(), "list", "\ufefffirmware: not free\r\n\trtl/* a.bin\r\n\tb.bin\n"), arch.AMD64)
	if err != nil {
		t.Fatal(err)
	}
	explained := []Need{{Kind: Firmware, Name: "rtl/deep/x.fw"}, {Kind: Firmware, Name: "dir/b.bin"}}
	others := []Need{{Kind: Firmware, Name: "c.bin"}, {Kind: Module, Name: "a.bin"}}
	if got := Unexplained(slices.Concat(explained, others), omissions); !slices.Equal(got, others) {
		t.Errorf("got %v, want %v", got, others)
	}
	for _, text := range []string{"firmware\n\tx\n", "firmware: # later\n\tx\n", "driver: a reason\n\tx\n", "\tx\n"} {
		if _, err := ReadOmissions(write(t, t.TempDir(), "list", text), arch.AMD64); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}
