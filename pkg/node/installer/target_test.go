package installer

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/block"
)

func TestStandsOn(t *testing.T) {
	all := []block.Device{
		{Name: "sda", Kind: "disk"}, {Name: "sda1", Kind: "part", Parents: []string{"sda"}}, {Name: "sda2", Kind: "part", Parents: []string{"sda"}},
		{Name: "sdb", Kind: "disk"}, {Name: "dm-0", Kind: "dm", Parents: []string{"sda1", "sda2"}},
	}
	for disk, want := range map[string]bool{"sda": true, "sdb": false} {
		if got := standsOn(all, all[4], disk); got != want {
			t.Errorf("dm-0 stands on %s: %v, want %v", disk, got, want)
		}
	}
}

func TestInspectRefuses(t *testing.T) {
	for _, path := range []string{"/dev/null", t.TempDir()} {
		if _, err := Inspect(path); err == nil || !strings.Contains(err.Error(), "not a whole disk") {
			t.Errorf("Inspect(%s): %v", path, err)
		}
	}
}

func TestWhichDevicesAreTargets(t *testing.T) {
	image := func(end string) string {
		path := filepath.Join(t.TempDir(), "disk")
		medium := make([]byte, 1<<20)
		copy(medium[len(medium)-1024:], end)
		if err := os.WriteFile(path, medium, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	blank := image("")
	all := []block.Device{
		{Name: "sda", Kind: "disk", Path: blank}, {Name: "sda2", Kind: "part", Minor: 1, Parents: []string{"sda"}, Path: blank},
		{Name: "dm-0", Kind: "dm", Minor: 2, Parents: []string{"sda2"}, Path: blank},
		{Name: "sdb", Kind: "disk", Minor: 3, Path: blank}, {Name: "sdb1", Kind: "part", Minor: 4, Parents: []string{"sdb"}, Path: blank},
		{Name: "sdc", Kind: "disk", Minor: 5, Path: image("Intel Raid ISM Cfg Sig. ")},
	}
	const running = "this node is running from it"
	for i, want := range []string{running, "not a whole disk", running, "holds .", "not a whole disk", "holds isw_raid_member."} {
		target, err := inspect(all[i].Name, unix.Stat_t{Mode: unix.S_IFBLK, Rdev: uint64(i)}, all, 2)
		got := "holds " + target.Holds + "."
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", all[i].Name, got, want)
		}
	}
}

func TestInspectSaysWhatWouldBeLost(t *testing.T) {
	h := newHost(t)
	h.addDisk("sda").install()
	two := h.addDisk("sdb")
	for at, text := range map[int64]string{1024: "\x01\x00\x00\x00\xff\xff", 4086: "SWAPSPACE2", 65536 + 64: "_BHRfS_M"} {
		two.write(at, text)
	}
	h.addDisk("sdc")
	h.Remove("/dev/sdc")
	all, err := block.Host().Devices()
	require.NoError(t, err)
	for minor, want := range map[uint32]string{1: "a partition table (gpt)", 2: "several filesystem signatures", 3: "cannot read", 4: "not a whole disk"} {
		target, err := inspect("it", unix.Stat_t{Mode: unix.S_IFBLK, Rdev: unix.Mkdev(8, minor)}, all, 0)
		if got := fmt.Sprint(target.Holds, err); !strings.Contains(got, want) || target.InUse {
			t.Errorf("got %+v, %v; want %q", target, err, want)
		}
	}
	_, err = inspect("it", unix.Stat_t{Mode: unix.S_IFCHR, Rdev: unix.Mkdev(8, 1)}, all, 0)
	refused(t, err, "not a whole disk")
}
