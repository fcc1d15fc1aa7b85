package installer

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf16"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
)

const (
	globalVendor = "8be4df61-93ca-11d2-aa0d-00e098032b8c"
	// persistent are the attributes of a boot variable: non-volatile, and visible before and after the boot.
	persistent = "\x07\x00\x00\x00"
	entryTitle = "corebox"
)

// BootFirst makes UEFI firmware start the installation on a disk, at the next boot and from then on.
// Only entries for the network stay before it in the boot order.
// It fails if that was tried twice before, and the disk has not booted since.
func BootFirst(path string) error {
	d, err := openDisk(path, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer func() { _ = d.Close() }()
	table, err := d.Table()
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", path, err)
	}
	return variables(esp.Vars).bootDisk(d, table, int64(d.Sector))
}

func (v variables) bootDisk(d io.ReaderAt, table *gpt.Table, sector int64) error {
	partition, ok := table.FindType(gpt.ESP)
	if !ok {
		return errors.New("it has no EFI system partition")
	}
	if err := v.bootFirst(loadOption(entryTitle, partition, sector)); err != nil {
		return fmt.Errorf("cannot change the firmware's boot order: %w", err)
	}
	now, err := progress(d, table)
	if err != nil {
		return err
	}
	return v.noteAttempt(now)
}

// loadOption encodes a boot entry for the bootloader on a partition (UEFI specification, sections
// 3.1.3, 10.3.5.1 and 10.3.5.4).
func loadOption(title string, p gpt.Partition, sector int64) []byte {
	const active, media, hardDrive, filePath, isGPT, byGUID = 1, 4, 1, 4, 2, 2
	le := binary.LittleEndian
	node := func(kind, subtype byte, data []byte) []byte {
		return append(le.AppendUint16([]byte{kind, subtype}, uint16(4+len(data))), data...)
	}
	id := p.ID
	slices.Reverse(id[:4]) // the first three fields are little-endian
	slices.Reverse(id[4:6])
	slices.Reverse(id[6:8])
	place := le.AppendUint32(nil, uint32(p.Number))
	place = le.AppendUint64(place, uint64(p.Start/sector))
	place = le.AppendUint64(place, uint64(p.Size/sector))
	place = append(append(place, id[:]...), isGPT, byGUID)
	file := ucs2(strings.ReplaceAll("/"+arch.Host().DefaultBootFile(), "/", `\`))
	path := slices.Concat(node(media, hardDrive, place), node(media, filePath, file), node(0x7f, 0xff, nil))
	return slices.Concat(le.AppendUint16(le.AppendUint32(nil, active), uint16(len(path))), ucs2(title), path)
}

func ucs2(text string) (encoded []byte) {
	for _, unit := range utf16.Encode([]rune(text + "\x00")) {
		encoded = binary.LittleEndian.AppendUint16(encoded, unit)
	}
	return encoded
}

// variables is the directory of the EFI variables.
type variables string

// bootFirst also sets BootNext, because hypervisors and BMCs often rewrite BootOrder.
func (v variables) bootFirst(option []byte) error {
	number, err := v.entryNumber(entryTitle)
	if err != nil {
		return err
	}
	if err := v.write(entryName(number), option); err != nil {
		return err
	}
	first := binary.LittleEndian.AppendUint16(nil, number)
	if err := v.write("BootNext", first); err != nil {
		return err
	}
	old, err := v.read("BootOrder")
	if err != nil {
		return err
	}
	order := slices.DeleteFunc(slices.Collect(slices.Chunk(old, 2)), func(entry []byte) bool { return bytes.Equal(entry, first) })
	at, err := v.networkEntries(order)
	if err != nil {
		return err
	}
	return v.write("BootOrder", slices.Concat(slices.Insert(order, at, first)...))
}

func entryName(number uint16) string { return fmt.Sprintf("Boot%04X", number) }

// entryNumber returns the entry with a title, or else the first free one.
func (v variables) entryNumber(title string) (uint16, error) {
	const titleAt, searched = 6, 256
	var free []uint16
	for number := range uint16(searched) {
		option, err := v.read(entryName(number))
		switch {
		case err != nil:
			return 0, err
		case option == nil:
			free = append(free, number)
		case len(option) > titleAt && bytes.HasPrefix(option[titleAt:], ucs2(title)):
			return number, nil
		}
	}
	if len(free) == 0 {
		return 0, errors.New("there is no free boot entry")
	}
	return free[0], nil
}

func (v variables) path(name string) string { return filepath.Join(string(v), name+"-"+globalVendor) }

// read returns nil for a variable that does not exist.
func (v variables) read(name string) ([]byte, error) {
	data, err := os.ReadFile(v.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data[min(len(persistent), len(data)):], err
}

// write spares the firmware's flash memory a value that it has already.
func (v variables) write(name string, value []byte) error {
	old, err := v.read(name)
	if err != nil || bytes.Equal(old, value) {
		return err
	}
	return os.WriteFile(v.path(name), append([]byte(persistent), value...), 0o644)
}
