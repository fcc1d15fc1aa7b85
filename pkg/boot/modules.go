package boot

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// moduleList names the kernel modules of the initramfs, a path a line, each after those
// that it depends on.
const moduleList = "/etc/modules"

// loadModules loads what every root needs. Drivers wait for findSlot: most are for hardware
// that this machine does not have.
func (b *boot) loadModules() error {
	list, err := os.ReadFile(moduleList)
	if err != nil {
		return fmt.Errorf("cannot read the list of modules: %w", err)
	}
	var needed []string
	needed, b.drivers = sortModules(string(list))
	for _, path := range needed {
		b.loadModule(path)
	}
	return nil
}

// sortModules tells the drivers of hardware from everything else by their folder.
func sortModules(list string) (needed, drivers []string) {
	for _, path := range strings.Fields(list) {
		if strings.Contains(path, "/drivers/") && !strings.Contains(path, "/drivers/md/") {
			drivers = append(drivers, path)
		} else {
			needed = append(needed, path)
		}
	}
	return needed, drivers
}

// loadModule goes on without a module that refuses, as drivers of absent hardware do.
func (b *boot) loadModule(path string) {
	f, err := os.Open(path)
	if err == nil {
		defer f.Close()
		flags := 0
		if !strings.HasSuffix(path, ".ko") { // .ko.xz, .ko.zst
			flags = unix.MODULE_INIT_COMPRESSED_FILE
		}
		err = unix.FinitModule(int(f.Fd()), "", flags)
	}
	if err != nil && !errors.Is(err, unix.EEXIST) {
		b.say(note, "cannot load %s: %v", path, err)
	}
}
