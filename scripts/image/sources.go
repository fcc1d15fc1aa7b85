package main

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/scripts/image/debian"
)

// freeFirmware has files under the GPL. The source packages of the other firmware hold only the same binaries.
const freeFirmware = "firmware-linux-free"

// sources writes the source of each Debian package in the image, its extensions and the binary to a directory,
// as NAME_VERSION.source.tar. The same source gives the same bytes, so that releases share them.
func (b *builder) sources(out string) error {
	s, err := b.base()
	if err != nil {
		return err
	}
	packages, err := s.shipped(filesList, toolsImageList)
	if err != nil {
		return err
	}
	if b.flavor == metalFlavor {
		firmware, err := s.shipped(firmwareList)
		if err != nil {
			return err
		}
		packages = append(packages, slices.DeleteFunc(firmware, func(p debian.Package) bool { return p.Name != freeFirmware })...)
	}
	extensions, err := b.extensionPackages()
	if err != nil {
		return err
	}
	for _, more := range extensions {
		packages = append(packages, more...)
	}
	libraries, err := b.fetchNamed(b.arch, staticPackages())
	if err != nil {
		return err
	}
	packages = append(packages, libraries.packages...)
	dirs, err := debian.ArchiveIn(b.build, b.arch).Sources(packages)
	if err != nil {
		return err
	}
	for _, dir := range dirs {
		name := filepath.Base(dir)
		tar := exec.Command("tar", "-C", filepath.Dir(dir), "--format=gnu", "--sort=name", "--owner=0", "--group=0", "--numeric-owner",
			"--mode=u=rwX,go=rX", "--mtime=@0", "-cf", filepath.Join(out, name+".source.tar"), name)
		if output, err := tar.CombinedOutput(); err != nil {
			return fmt.Errorf("cannot archive %s: %w\n%s", dir, err, output)
		}
	}
	return nil
}
