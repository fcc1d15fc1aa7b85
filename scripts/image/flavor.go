package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/scripts/image/debian"
)

// The flavors, as VARIANT_ID of os-release names them.
const (
	defaultFlavor = "default"
	metalFlavor   = "metal"
)

// firmwareList names the packages that only the metal flavor is made of.
const firmwareList = "rootfs/metal/firmware"

func (b *builder) checkFlavor() error {
	if b.flavor != defaultFlavor && b.flavor != metalFlavor {
		return fmt.Errorf("unknown flavor %q: use %s or %s", b.flavor, defaultFlavor, metalFlavor)
	}
	return nil
}

// lists returns the lists of a name that apply to this image: that of every image, the
// flavor's, and the one in the directory of extra files.
func (b *builder) lists(name string) []string {
	lists := []string{filepath.Join("rootfs", name)}
	if b.flavor == metalFlavor {
		lists = append(lists, filepath.Join("rootfs/metal", name))
	}
	if b.extra == "" {
		return lists
	}
	extra := filepath.Join(b.extra, name)
	if _, err := os.Lstat(extra); errors.Is(err, fs.ErrNotExist) {
		return lists
	}
	return append(lists, extra)
}

func (b *builder) lockFile(a arch.Arch) string {
	if b.otherLock != "" && a == b.arch {
		return b.otherLock
	}
	return debian.LockFile(a)
}

// lockedPackages returns the pinned packages that this flavor needs.
func (b *builder) lockedPackages() ([]debian.Package, error) {
	lock, err := debian.ReadLock(b.lockFile(b.arch))
	if err != nil {
		return nil, err
	}
	lists := []string{filesList, toolsImageList, toolsList}
	if b.flavor == metalFlavor {
		lists = append(lists, firmwareList)
	}
	needed, err := namesIn(b.arch, staticPackages(), lists...)
	return slices.DeleteFunc(lock, func(p debian.Package) bool { return !slices.Contains(needed, p.Asked()) }), err
}
