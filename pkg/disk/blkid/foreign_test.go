package blkid

import (
	"bytes"
	"testing"
)

func TestForeignSignatureCountsLast(t *testing.T) {
	const zfsLabel = "\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x24\x00\x00\x00\x20\x00\x00\x00\x07version"
	over := func(start []byte) Content {
		medium := make([]byte, 64<<10)
		copy(medium, start)
		copy(medium[16<<10:], zfsLabel)
		c, err := Probe(bytes.NewReader(medium))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	if got := over(nil); got.Type != "zfs_member" {
		t.Errorf("alone: %+v", got)
	}
	if got := over(image(t, "ext4")); got.Type != "ext4" {
		t.Errorf("left over beneath ext4: %+v", got)
	}
	if got := over(image(t, "dos")); got.Type != "" || got.Table != "dos" {
		t.Errorf("left over beneath a partition table: %+v", got)
	}
}
