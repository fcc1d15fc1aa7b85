package blkid

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

const id = "11111111-2222-3333-4444-555555555555"

// The images were made by the formats' own tools (mkfs.*, mkswap, cryptsetup,
// veritysetup, pvcreate, sfdisk). testdata has the 16-byte rows of them that are not
// zero and that Probe looks at, with their offsets.
func image(t testing.TB, name string) []byte {
	text, err := os.ReadFile(filepath.Join("testdata", name+".hex"))
	if err != nil {
		t.Fatal(err)
	}
	var image []byte
	for line := range strings.Lines(string(text)) {
		offset, row, _ := strings.Cut(strings.TrimSpace(line), " ")
		at, err := strconv.ParseInt(offset, 16, 64)
		if err != nil {
			t.Fatal(err)
		}
		b, err := hex.DecodeString(row)
		if err != nil {
			t.Fatal(err)
		}
		image = append(image, make([]byte, int(at)-len(image))...)
		image = append(image, b...)
	}
	return image
}

func TestProbe(t *testing.T) {
	for name, want := range map[string]Content{
		"ext2":     {Type: "ext2", UUID: id, Label: "two", Version: "1.0", BlockSize: 1024},
		"ext3":     {Type: "ext3", UUID: id, Label: "three", Version: "1.0", BlockSize: 1024},
		"ext4":     {Type: "ext4", UUID: id, Label: "state", Version: "1.0", BlockSize: 1024},
		"fat12":    {Type: "vfat", UUID: "12AB-34CD", Version: "FAT12", BlockSize: 512},
		"fat16":    {Type: "vfat", UUID: "12AB-34CD", Label: "ESP", Version: "FAT16", BlockSize: 512},
		"fat32":    {Type: "vfat", UUID: "12AB-34CD", Label: "ESP32", Version: "FAT32", BlockSize: 512},
		"erofs":    {Type: "erofs", UUID: id, Label: "root", BlockSize: 4096},
		"squashfs": {Type: "squashfs", Version: "4.0"},
		"xfs":      {Type: "xfs", UUID: id, Label: "xdata", BlockSize: 512},
		"btrfs":    {Type: "btrfs", UUID: id, Label: "bdata", BlockSize: 4096},
		"iso9660":  {Type: "iso9660", UUID: "2026-12-17-22-20-48-00", Label: "CIDATA", BlockSize: 2048},
		"swap":     {Type: "swap", UUID: id, Label: "sw", Version: "1"},
		"luks1":    {Type: "crypto_LUKS", UUID: id, Version: "1"},
		"luks2":    {Type: "crypto_LUKS", UUID: id, Label: "secret", Version: "2"},
		"verity":   {Type: "DM_verity_hash", UUID: id, Version: "1"},
		"lvm":      {Type: "LVM2_member", UUID: "123456-abcd-efgh-ijkl-mnop-qrst-uvwxyz", Version: "LVM2 001"},
		"gpt":      {Table: "gpt", TableUUID: id},
		"dos":      {Table: "dos", TableUUID: "12345678"},
	} {
		if got, err := Probe(bytes.NewReader(image(t, name))); err != nil || got != want {
			t.Errorf("%s: %+v, %v; want %+v", name, got, err, want)
		}
	}
}

func TestProbeNothing(t *testing.T) {
	for _, size := range []int{0, 1, 511, 1 << 20} {
		if got, err := Probe(bytes.NewReader(make([]byte, size))); err != nil || got != (Content{}) {
			t.Errorf("%d zero bytes: %+v, %v", size, got, err)
		}
	}
}

func TestProbeAmbiguous(t *testing.T) {
	if _, err := Probe(bytes.NewReader(image(t, "both"))); !errors.Is(err, ErrAmbiguous) {
		t.Errorf("ext4 below squashfs: %v", err)
	}
}

type broken struct{}

func (broken) ReadAt([]byte, int64) (int, error) { return 0, io.ErrClosedPipe }

func TestProbeUnreadable(t *testing.T) {
	if _, err := Probe(broken{}); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("a medium that cannot be read: %v", err)
	}
}

func TestReadTable(t *testing.T) {
	const mib = 1 << 20
	for name, want := range map[string][]Partition{
		"gpt": {
			{1, "c12a7328-f81f-11d2-ba4b-00a0c93ec93b", "aaaaaaaa-2222-3333-4444-555555555555", "ESP", mib, mib},
			{2, "0fc63daf-8483-4772-8e79-3d69d8477de4", "bbbbbbbb-2222-3333-4444-555555555555", "ROOT-A é", 2 * mib, 2 * mib},
		},
		"dos": {
			{1, "0xc", "12345678-01", "", mib, mib},
			{2, "0x5", "12345678-02", "", 2 * mib, 6 * mib},
			{5, "0x83", "12345678-05", "", 4160 * 512, 1000 * 512},
			{6, "0x82", "12345678-06", "", 6200 * 512, 1000 * 512},
		},
		"fat16": nil,
		"ext4":  nil,
	} {
		table, err := ReadTable(bytes.NewReader(image(t, name)))
		if err != nil || fmt.Sprint(table.Partitions) != fmt.Sprint(want) {
			t.Errorf("%s: %+v, %v; want %+v", name, table, err, want)
		}
	}
}

func TestReadTableDamaged(t *testing.T) {
	for name, at := range map[string]int{"in the header": 512 + 56, "in an entry": 1024 + 8} {
		disk := image(t, "gpt")
		disk[at] ^= 1
		if table, err := ReadTable(bytes.NewReader(disk)); err != nil || table.Type != "" {
			t.Errorf("one bit flipped %s: %+v, %v", name, table, err)
		}
	}
}

func FuzzProbe(f *testing.F) {
	for _, name := range []string{"ext4", "fat16", "fat32", "lvm", "luks2", "gpt", "dos"} {
		f.Add(image(f, name))
	}
	f.Fuzz(func(t *testing.T, medium []byte) {
		Probe(bytes.NewReader(medium))
		ReadTable(bytes.NewReader(medium))
	})
}
