package boxd

import (
	"os/exec"
	"strings"
	"testing"
)

func TestDiskAtDockersDataRoot(t *testing.T) {
	for _, c := range []struct {
		before  string
		mounted bool
		want    string
	}{
		{"mkdir docker", false, "boxd"},
		{"mkdir -p docker/lost+found", true, "docker"},
		{"mkdir boxd docker", true, "docker"},
		{"mkdir docker; touch docker/box.db", true, "docker"},
		{"mkdir -p docker/containers", true, "docker/boxd"},
		{"mkdir boxd docker; touch boxd/box.db", true, "boxd"},
		{"mkdir other docker; ln -s other boxd", true, "boxd"},
	} {
		dir := t.TempDir() + "/"
		prepare := exec.Command("/bin/sh", "-ec", "PATH=/usr/bin:/bin; "+c.before)
		prepare.Dir = dir
		if out, err := prepare.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", c.before, err, out)
		}
		for range 2 {
			if got, err := rootOnDisk(dir+"docker", dir+"boxd", func(string) bool { return c.mounted }); got != dir+c.want || err != nil {
				t.Errorf("after %q: got %s, %v, want %s", c.before, got, err, c.want)
			}
		}
		_, err := rootOnDisk(dir+"docker", dir+"boxd", isMountPoint)
		if (err != nil) != strings.HasPrefix(c.want, "docker") {
			t.Errorf("after %q, without the disk: %v", c.before, err)
		}
	}
	if !isMountPoint("/proc") {
		t.Error("/proc is no mount point")
	}
}
