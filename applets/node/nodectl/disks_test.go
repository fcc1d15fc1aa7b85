package nodectl

import (
	"slices"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/mountinfo"
)

func TestEachDataDiskIsTrimmedOnce(t *testing.T) {
	got := trimmable([]mountinfo.Mount{
		{Device: 1, Path: "/mnt", Type: "ext4", Options: "rw"}, {Device: 1, Path: "/var", Type: "ext4", Options: "rw"},
		{Device: 2, Path: "/mnt/ro", Type: "xfs", Options: "ro"}, {Device: 2, Path: "/mnt/a", Type: "xfs", Options: "rw,nodev"},
		{Device: 2, Path: "/mnt/b", Type: "xfs", Options: "rw"}, {Device: 3, Path: "/tmp", Type: "tmpfs", Options: "rw"},
	})
	if !slices.Equal(got, []string{"/mnt/a"}) {
		t.Errorf("got %q", got)
	}
}
