package bootmirror

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/node/config"
)

func TestArraySize(t *testing.T) {
	for _, c := range []struct{ available, asked, want int64 }{
		{2000, 0, 1990},
		{2000, 2000, 2000},
		{2000, 2001, 0},
		{2000, 100, 0},
		{270, 0, 0},
		{-5, 0, 0},
	} {
		got, err := arraySize(c.available<<20, c.asked<<20)
		if got != c.want<<20 || (err == nil) != (c.want > 0) {
			t.Errorf("%+v: got %d MiB, %v", c, got>>20, err)
		}
	}
}

func TestBootDiskIsOneOfTheTwo(t *testing.T) {
	link := filepath.Join(t.TempDir(), "by-id")
	if err := os.Symlink("/dev/null", link); err != nil {
		t.Fatal(err)
	}
	for devices, want := range map[[2]string]string{
		{"/dev/null", "/dev/zero"}:     "/dev/zero",
		{"/dev/absent", link}:          "/dev/absent",
		{config.BootDisk, "/dev/zero"}: "/dev/zero",
		{config.BootDisk, link}:        "",
		{"/dev/full", "/dev/zero"}:     "",
	} {
		got, err := otherThan("/dev/null", config.Mirror{Disks: []config.MirrorDisk{{Device: devices[0]}, {Device: devices[1]}}})
		if got.Device != want || (err == nil) != (want != "") {
			t.Errorf("%v: got %q, %v", devices, got.Device, err)
		}
	}
}

func TestConfigCheckKnowsTheLeastSize(t *testing.T) {
	require.EqualValues(t, leastSize, config.MinMirrorSize)
}
