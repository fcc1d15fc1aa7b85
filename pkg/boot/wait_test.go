package boot

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/owndisk"
	"github.com/corebox-os/corebox/pkg/disk/verity"
)

func TestChoose(t *testing.T) {
	root, esp, none := verity.Hash{0: 1, 16: 2}, gpt.GUID{3}, gpt.GUID{}
	data, tree := root.Partitions()
	disk := func(path string, ids ...gpt.GUID) candidate {
		table := &gpt.Table{Partitions: []gpt.Partition{{Type: gpt.Var, ID: gpt.GUID{9}}}}
		for _, id := range ids {
			table.Partitions = append(table.Partitions, gpt.Partition{ID: id})
		}
		return candidate{path: path, table: table}
	}
	home, wiped, blank := disk("home", esp, data, tree), disk("wiped", esp), candidate{path: "blank", err: gpt.ErrNone}
	foreign, clone, twin := disk("foreign", data, tree), disk("clone", esp, data, tree), disk("twin", esp, data, tree)
	clone.trace = owndisk.Absent
	path1, path2 := home, twin
	path1.wwid, path2.wwid = "naa.1", "naa.1"
	lun2 := twin
	lun2.wwid = "naa.2"
	otherSystem := candidate{path: "windows", table: &gpt.Table{Partitions: []gpt.Partition{{ID: esp}}}}
	for name, test := range map[string]struct {
		disks  []candidate
		loader gpt.GUID
		waited time.Duration
		want   string
	}{
		"at once":                              {[]candidate{home}, esp, 0, "home"},
		"slow disk":                            {nil, esp, 10 * time.Minute, "wait"},
		"slow disk without a loader":           {nil, none, 10 * time.Minute, "wait"},
		"slow disk beside a fast one":          {[]candidate{blank}, esp, 10 * time.Minute, "wait"},
		"host paused past every limit":         {[]candidate{foreign, home}, esp, time.Hour, "home"},
		"another node's disk appears first":    {[]candidate{foreign}, esp, 10 * time.Minute, "wait"},
		"only another node's disk appears":     {[]candidate{foreign}, esp, time.Hour, "reboot"},
		"only another node has the slot":       {[]candidate{foreign, wiped}, esp, time.Minute, "reboot"},
		"a clone comes first":                  {[]candidate{clone, home}, esp, 0, "home"},
		"a clone appears first":                {[]candidate{clone}, esp, time.Second, "wait"},
		"only a clone appears":                 {[]candidate{clone}, esp, time.Minute, "the root of clone"},
		"a clone has counted the same boot":    {[]candidate{twin, home}, esp, 0, "the root of twin"},
		"two paths to the disk":                {[]candidate{path1, path2}, esp, 0, "home"},
		"two disks in a SAN":                   {[]candidate{path1, lun2}, esp, 0, "the root of home"},
		"a slot that may be on a slow disk":    {[]candidate{wiped}, esp, time.Second, "wait"},
		"no loader, and no disk with the slot": {[]candidate{blank}, none, time.Minute, "reboot"},
		"no loader, and no driver":             {nil, none, time.Hour, "reboot"},
		"no loader":                            {[]candidate{blank, home}, none, 0, "home"},
		"no loader, and two disks":             {[]candidate{foreign, home}, none, 0, "the root of foreign"},
		"another system's loader":              {[]candidate{otherSystem, foreign}, esp, 0, "foreign"},
		"another system's loader, a slow disk": {[]candidate{otherSystem}, esp, time.Second, "wait"},
		"slot is missing":                      {[]candidate{wiped}, esp, time.Minute, "reboot"},
		"driver is missing":                    {nil, esp, time.Hour, "reboot"},
	} {
		s, retry, err := choose(test.disks, root, test.loader, test.waited)
		got := s.path
		switch {
		case retry:
			got = "wait"
		case err != nil:
			got = "reboot"
		case s.doubt != nil:
			got = "the root of " + got
			if err := (&boot{slot: s}).openState(); !errors.Is(err, s.doubt) {
				t.Errorf("%s: STATE is opened: %v", name, err)
			}
		}
		if got != test.want {
			t.Errorf("%s: got %s (%v), want %s", name, got, err, test.want)
		}
	}
}

func TestColdplugFindsTheDriversOfPresentDevices(t *testing.T) {
	c := coldplug{sys: t.TempDir(), seen: map[string]bool{}, aliases: "/blk.ko \tvirtio:d00000002v*\n" +
		"/scsi.ko /vscsi.ko \tpci:v00001234* virtio:d00000008v*\n/scsi.ko /sd.ko \tscsi:t-0x00*\n"}
	for _, step := range []struct{ device, alias, want string }{
		{"virtio/devices/virtio0", "virtio:d00000008v00001AF4", "/scsi.ko /vscsi.ko"},
		{"virtio/devices/virtio1", "virtio:d00000001v00001AF4", ""},
		{"scsi/devices/0:0:0:0", "scsi:t-0x00", "/scsi.ko /sd.ko"},
	} {
		dir := filepath.Join(c.sys, "bus", step.device)
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(dir+"/modalias", []byte(step.alias+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(c.next(), " "); got != step.want {
			t.Errorf("%s: got %q, want %q", step.alias, got, step.want)
		}
	}
}
