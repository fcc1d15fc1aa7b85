package bootdisk

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/disk/block"
)

func TestBootDiskIsTheOneBelowTheVerifiedRoot(t *testing.T) {
	root := block.Device{Name: "dm-0", Path: "/dev/mapper/root", Parents: []string{"sdb2", "sdb3"}}
	clone, own := block.Device{Name: "sda", Path: "/dev/sda"}, block.Device{Name: "sdb", Path: "/dev/sdb"}
	partition := block.Device{Name: "sdb2", Path: "/dev/sdb2", Parents: []string{"sdb"}}
	for _, c := range []struct {
		devices []block.Device
		want    string
	}{
		{[]block.Device{clone, own, partition, root}, own.Path},
		{[]block.Device{root, clone, own, partition}, own.Path},
		{[]block.Device{own, clone, partition, root}, own.Path},
		{[]block.Device{clone, own, partition}, ""},
		{[]block.Device{clone, own, root}, ""},
	} {
		if got, err := rootDisk(c.devices); got != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%+v: got %q, %v", c.devices, got, err)
		}
	}
}
