package owndisk

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"io/fs"
	"slices"

	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
)

// The versions of a GUID (RFC 9562). Package layout derives the IDs of an image from a hash.
const (
	versionAt      = 6
	derivedVersion = 0x80
)

// Shared reports whether a disk still has the IDs of an image or a template.
func Shared(table *gpt.Table) bool { return table.ID[versionAt]&0xf0 == derivedVersion }

// Share makes the next boot of a disk, and of each copy of it, renew its IDs.
func Share(d fat.Device, table *gpt.Table) error {
	table.ID[versionAt] = table.ID[versionAt]&0x0f | derivedVersion
	return table.Write(ordered{d})
}

// Renew gives random IDs to a disk, its ESP with the file system, and STATE. The table must be
// intact. The disk's own ID comes last, so that the next boot finishes after a power cut.
//
// The ESP keeps its ID if one of the firmware's boot entries in vars names it.
func Renew(d fat.Device, table *gpt.Table, vars fs.FS) error {
	if partition, found := table.FindType(gpt.ESP); found {
		if err := renewSerial(d, partition); err != nil {
			return fmt.Errorf("cannot change the serial number of the ESP: %w", err)
		}
		// Alone, it changes one sector of the entries. GRUB checks no checksum, and so reads
		// the same ID as init does at every point of the write.
		if !inBootEntry(vars, partition.ID) {
			renewPartition(table, gpt.ESP)
			if err := table.Write(ordered{d}); err != nil {
				return err
			}
		}
	}
	renewPartition(table, gpt.Var)
	table.ID = gpt.RandomGUID()
	return table.Write(ordered{d})
}

func renewPartition(table *gpt.Table, kind gpt.GUID) {
	i := slices.IndexFunc(table.Partitions, func(p gpt.Partition) bool { return p.Type == kind })
	if i >= 0 {
		table.Partitions[i].ID = gpt.RandomGUID()
	}
}

// renewSerial changes the boot sector of a FAT32 and its backup. It leaves anything else alone.
func renewSerial(d fat.Device, partition gpt.Partition) error {
	const sectorSizeAt, backupAt, serialAt, typeAt = 11, 50, 67, 82
	sector := make([]byte, 512)
	if _, err := d.ReadAt(sector, partition.Start); err != nil {
		return err
	}
	if !bytes.HasPrefix(sector[typeAt:], []byte("FAT32")) {
		return nil
	}
	_, _ = rand.Read(sector[serialAt:][:4]) // never fails
	backup := int64(binary.LittleEndian.Uint16(sector[backupAt:])) * int64(binary.LittleEndian.Uint16(sector[sectorSizeAt:]))
	for _, offset := range []int64{backup, 0} {
		if offset >= partition.Size {
			continue
		}
		if _, err := (ordered{d}).WriteAt(sector, partition.Start+offset); err != nil {
			return err
		}
	}
	return nil
}

// inBootEntry reports whether the device path of a variable Boot#### has a partition's ID. One
// that cannot be read may have it.
func inBootEntry(vars fs.FS, id gpt.GUID) bool {
	slices.Reverse(id[:4]) // the first three fields are little-endian
	slices.Reverse(id[4:6])
	slices.Reverse(id[6:8])
	names, _ := fs.Glob(vars, "Boot[0-9A-F][0-9A-F][0-9A-F][0-9A-F]-*") // the pattern is valid
	return slices.ContainsFunc(names, func(name string) bool {
		entry, err := fs.ReadFile(vars, name)
		return err != nil || bytes.Contains(entry, id[:])
	})
}

// An ordered disk has each write on the medium before the next one begins.
type ordered struct{ fat.Device }

func (o ordered) WriteAt(b []byte, at int64) (int, error) {
	n, err := o.Device.WriteAt(b, at)
	if err != nil {
		return n, err
	}
	return n, o.Sync()
}
