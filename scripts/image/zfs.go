package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/scripts/image/debian"
)

const (
	zfs       = "zfs" // the extension
	zfsScript = "scripts/image/zfs"
	zfsList   = "scripts/image/zfs-packages"
)

// addZFS adds OpenZFS's modules, which Debian has only as source. They are compiled once for each set
// of packages.
func (b *builder) addZFS(s *base, e *extension) error {
	if b.cross() {
		return fmt.Errorf("its modules can only be compiled on %s", arch.AMD64)
	}
	compilers, err := compilerPackages(b.arch)
	if err != nil {
		return err
	}
	names, err := namesIn(b.arch, slices.Concat(compilers, sysrootPackages()), zfsList)
	if err != nil {
		return err
	}
	inputs, err := b.fetchNamed(b.arch, names)
	if err != nil {
		return err
	}
	script, err := os.ReadFile(zfsScript)
	if err != nil {
		return err
	}
	dir := filepath.Join(b.build, fmt.Sprintf("apt/zfs-%.6x", sha256.Sum256(fmt.Append(script, inputs.packages))))
	if _, err := os.Stat(dir); err != nil {
		b.say("compiling ZFS for %s into %s; this takes minutes", s.kernel, dir)
		if err := compileZFS(inputs, dir); err != nil {
			return err
		}
	}
	source := slices.IndexFunc(inputs.packages, func(p debian.Package) bool { return p.Name == "zfs-dkms" })
	e.packages = append(e.packages, inputs.packages[source])
	return e.tree.CopyAll("usr/lib/modules/"+s.kernel+"/extra", dir)
}

func compileZFS(inputs *base, dir string) error {
	work, err := os.MkdirTemp("", "corebox-zfs")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(work) }()
	for _, p := range inputs.packages {
		if out, err := exec.Command("cp", "-a", "--reflink=auto", filepath.Join(inputs.archive.Dir(p), "usr"), work).CombinedOutput(); err != nil {
			return fmt.Errorf("cannot copy %s: %w\n%s", p.Name, err, out)
		}
	}
	if out, err := exec.Command(zfsScript, work, inputs.arch.Triplet()).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot compile its modules: %w\n%s", err, out[max(0, len(out)-4000):])
	}
	partial, err := os.MkdirTemp(filepath.Dir(dir), "zfs")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(partial) }()
	if out, err := exec.Command("cp", filepath.Join(work, "spl.ko"), filepath.Join(work, "zfs.ko"), partial).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot keep its modules: %w\n%s", err, out)
	}
	return os.Rename(partial, dir)
}
