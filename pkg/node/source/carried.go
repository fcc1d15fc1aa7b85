//go:build !client

package source

import (
	"encoding/json"
	"fmt"
	"io"
	"os"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/live"
)

func (d Data) isCarried() bool { return len(d.Files) > 0 }

func (d *Data) readCarried(read fileReader) error {
	text, err := read(SeedDir + "/" + carriedFile)
	if err != nil || text == nil {
		return err
	}
	if err := json.Unmarshal(text, &d.Files); err != nil {
		return fmt.Errorf("cannot read the installer's settings: %w", err)
	}
	d.hiddenDrive = labelledDrive
	d.hosterKeys, err = read(SeedDir + "/" + hosterKeysFile)
	return err
}

// carriedSeed returns the seed of `nodectl install`, if there is one. It comes BEFORE the drives,
// because a hoster's drive is still attached, and was written for the old system.
func carriedSeed() (Data, error) {
	if live.Active() {
		return noCloud("live", SeedDir).read(os.DirFS(live.ESPDir))
	}
	origin, err := esp.BootOrigin(os.DirFS("/"))
	if err != nil || !hasCarried(origin.Device()) {
		return Data{}, nil
	}
	return noCloud(installedLabel, SeedDir).mountAndRead(origin.Device(), "vfat")
}

// hasCarried mounts nothing: nodes with a drive ask at every boot, when the ESP may be in use.
func hasCarried(device string) bool {
	partition, err := os.Open(device)
	if err != nil {
		return false
	}
	defer func() { _ = partition.Close() }()
	size, _ := partition.Seek(0, io.SeekEnd) // Open refuses 0
	files, err := fat.Open(partition, size)
	if err == nil {
		_, err = files.Stat(SeedDir + "/" + carriedFile)
	}
	return err == nil
}
