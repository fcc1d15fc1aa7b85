package boxgenerator

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func TestWhichMountsWaitForACheck(t *testing.T) {
	root, dir := fstest.MapFS{}, t.TempDir()
	for name, text := range map[string]string{
		"fstab":                        "LABEL=b /mnt/b ext4 nofail 0 0\n/dev/vdc /mnt/c xfs\n/dev/vdd /mnt/d ext4 ro\n/mnt/b /mnt/e auto bind\n/dev/vde none swap\ntmpfs /mnt/t tmpfs\n",
		"systemd/system/mnt-a.mount":   "[Mount]\nWhat=/dev/disk/by-id/virtio-a\nWhere=/mnt/a\n",
		"systemd/system/mnt-nfs.mount": "[Mount]\nWhat=server:/export\nWhere=/mnt/nfs\n",
		"systemd/system/bad.mount":     "[Mount",
	} {
		root["etc/"+name] = &fstest.MapFile{Data: []byte(text)}
	}
	if err := requireChecks(root, dir); err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	names, _ := fs.Glob(os.DirFS(dir), "*/*")
	for _, name := range names {
		text, _ := os.ReadFile(filepath.Join(dir, name))
		_, got[path.Dir(name)], _ = strings.Cut(string(text), "\nAfter=")
	}
	want := map[string]string{
		"mnt-a.mount.d": `systemd-fsck@dev-disk-by\x2did-virtio\x2da.service` + "\n",
		"mnt-b.mount.d": `systemd-fsck@dev-disk-by\x2dlabel-b.service` + "\n",
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
