package main

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/scripts/image/root"
)

// cloudSize is the size of the disks that clouds import, and enlarge when they create a VM. Azure
// wants whole MiB, and Google whole GiB.
const cloudSize = (layout.MinDisk + 1<<30 - 1) >> 30 << 30

// edit changes a file in place.
func edit(name string, change func(*os.File) error) error {
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(change(f), f.Close())
}

// writeVHD makes a fixed VHD: the disk, and a footer. Without force_size, qemu-img would round the
// size to a geometry, which Azure refuses.
func (b *builder) writeVHD(target string, size int64, seed []byte) error {
	if err := b.convertTo(size, target, "vpc", "-o", "subformat=fixed,force_size=on"); err != nil {
		return err
	}
	return edit(target, func(f *os.File) error {
		const timeAt, checksumAt, idAt, year2000 = 24, 64, 68, 946684800
		footer, id := make([]byte, 512), layout.ID(seed, "vhd")
		if _, err := f.ReadAt(footer, size); err != nil {
			return err
		}
		binary.BigEndian.PutUint32(footer[timeAt:], uint32(root.Epoch.Unix()-year2000))
		copy(footer[idAt:], id[:])
		clear(footer[checksumAt:idAt])
		var sum uint32
		for _, value := range footer {
			sum += uint32(value)
		}
		binary.BigEndian.PutUint32(footer[checksumAt:], ^sum)
		_, err := f.WriteAt(footer, size)
		return err
	})
}

// writeVHDX makes a dynamic VHDX, with the block size that Microsoft recommends for Linux.
func (b *builder) writeVHDX(target string, size int64, seed []byte) error {
	if err := b.convertTo(size, target, "vhdx", "-o", "subformat=dynamic,block_size=1M"); err != nil {
		return err
	}
	return edit(target, func(f *os.File) error {
		const metadataEnd = 8 << 20 // qemu-img puts all structures before the first block
		head := make([]byte, metadataEnd)
		if _, err := f.ReadAt(head, 0); err != nil {
			return err
		}
		if err := fixVHDX(head, seed); err != nil {
			return err
		}
		_, err := f.WriteAt(head, 0)
		return err
	})
}

// fixVHDX replaces all that is random in the structures of a closed VHDX ([MS-VHDX], section 2).
func fixVHDX(head, seed []byte) error {
	const headerSize, checksumAt, sequenceAt, fileIDAt, dataIDAt, logIDAt, logSizeAt, logAt = 4096, 4, 8, 16, 32, 48, 68, 72
	le := binary.LittleEndian
	for i, at := range []int{64 << 10, 128 << 10} {
		header := head[at:][:headerSize]
		le.PutUint64(header[sequenceAt:], uint64(i+1))
		copy(header[fileIDAt:], swapped(layout.ID(seed, "vhdx file")))
		copy(header[dataIDAt:], swapped(layout.ID(seed, "vhdx data")))
		clear(header[logIDAt:][:16]) // the log is empty
		clear(head[le.Uint64(header[logAt:]):][:le.Uint32(header[logSizeAt:])])
		le.PutUint32(header[checksumAt:], 0)
		le.PutUint32(header[checksumAt:], crc32.Checksum(header, crc32.MakeTable(crc32.Castagnoli)))
	}
	const diskIDItem = "\xab\x12\xca\xbe\xe6\xb2\x23\x45\x93\xef\xc3\x09\xe0\x00\xc7\x46"
	table := bytes.Index(head, []byte("metadata"))
	entry := bytes.Index(head, []byte(diskIDItem))
	if table < 0 || entry < table {
		return errors.New("it has no virtual disk ID")
	}
	copy(head[table+int(le.Uint32(head[entry+len(diskIDItem):])):], swapped(layout.ID(seed, "vhdx disk")))
	return nil
}

// writeGoogle makes the archive that Compute Engine imports: disk.raw in GNU tar's old sparse format.
func (b *builder) writeGoogle(target string, size int64) error {
	dir, err := os.MkdirTemp(b.out, "google")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if err := b.convertTo(size, filepath.Join(dir, "disk.raw"), "raw"); err != nil {
		return err
	}
	var archive, messages bytes.Buffer
	compressed := gzip.NewWriter(&archive)
	// With raw detection, the holes do not depend on the host's file system.
	tar := exec.Command("tar", "--create", "--format=oldgnu", "--sparse", "--hole-detection=raw", "--numeric-owner", "--owner=0", "--group=0",
		"--mode=644", fmt.Sprint("--mtime=@", root.Epoch.Unix()), "--directory", dir, "disk.raw")
	tar.Stdout, tar.Stderr = compressed, &messages
	if err := tar.Run(); err != nil {
		return fmt.Errorf("tar: %w\n%s", err, &messages)
	}
	if err := compressed.Close(); err != nil {
		return err
	}
	return os.WriteFile(target, archive.Bytes(), 0o666)
}
