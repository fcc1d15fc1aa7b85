package installer

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"slices"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
)

// BootEither gives UEFI firmware an entry for each disk of a mirror. They follow the entry that has
// started this boot, so that whatever comes before it, such as the network, stays there.
func BootEither(disks []string) error {
	for i, path := range slices.Backward(disks) {
		title := fmt.Sprintf("%s mirror %d", entryTitle, i+1)
		option, err := optionFor(title, path)
		if err == nil {
			err = variables(esp.Vars).bootAfterCurrent(title, option)
		}
		if err != nil {
			return fmt.Errorf("cannot make a boot entry for %s: %w", path, err)
		}
	}
	return nil
}

func optionFor(title, path string) ([]byte, error) {
	d, err := openDisk(path, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer func() { _ = d.Close() }()
	table, err := d.Table()
	if err != nil {
		return nil, err
	}
	partition, _ := table.FindType(gpt.ESP) // it has just been given the slots
	return loadOption(title, partition, int64(d.Sector)), nil
}

func (v variables) bootAfterCurrent(title string, option []byte) error {
	number, err := v.entryNumber(title)
	if err != nil {
		return err
	}
	if err := v.write(entryName(number), option); err != nil {
		return err
	}
	current, err := v.read("BootCurrent")
	if err != nil {
		return err
	}
	old, err := v.read("BootOrder")
	if err != nil {
		return err
	}
	entry, order := binary.LittleEndian.AppendUint16(nil, number), slices.Collect(slices.Chunk(old, 2))
	find := func(wanted []byte) int {
		return slices.IndexFunc(order, func(other []byte) bool { return bytes.Equal(other, wanted) })
	}
	if find(entry) >= 0 {
		return nil
	}
	at := find(current) + 1
	if at == 0 {
		at = len(order)
	}
	return v.write("BootOrder", slices.Concat(slices.Insert(order, at, entry)...))
}
