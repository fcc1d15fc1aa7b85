package main

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/scripts/image/debian"
	"github.com/corebox-os/corebox/scripts/image/root"
)

const (
	filesList      = "rootfs/files"
	toolsList      = "scripts/image/tools"
	toolsImageList = "rootfs/tools"
)

// A base is what comes from Debian.
type base struct {
	arch     arch.Arch
	host     *base // whose programs build the image; nil unless that is a cross build
	archive  *debian.Archive
	packages []debian.Package
	kernel   string // 6.12.1+deb13-amd64
	modules  string // folder with usr/lib/modules/<kernel>
	early    []string
}

// lock pins what is current for every package that the lists name.
func (b *builder) lock() error {
	for _, a := range arch.All() {
		fmt.Printf("== %s\n", debian.LockFile(a))
		if err := b.lockArch(a); err != nil {
			return err
		}
	}
	return nil
}

// listedPackages returns the sorted names of what an architecture's lock must pin.
func listedPackages(a arch.Arch) ([]string, error) {
	return namesIn(a, sysrootPackages(), append(extensionLists(), filesList, toolsImageList, firmwareList, toolsList, compilersList, zfsList)...)
}

// namesIn adds the packages of some lists to names.
func namesIn(a arch.Arch, names []string, lists ...string) ([]string, error) {
	for _, list := range lists {
		sections, err := root.ReadListFor(list, a)
		if err != nil {
			return nil, err
		}
		for _, s := range sections {
			names = append(names, s.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

func (b *builder) lockArch(a arch.Arch) error {
	names, err := listedPackages(a)
	if err != nil {
		return err
	}
	inExtensions, err := namesIn(a, nil, extensionLists()...)
	if err != nil {
		return err
	}
	archive := debian.ArchiveIn(b.build, a)
	libraries, err := archive.Libraries(inExtensions)
	if err != nil {
		return err
	}
	names = slices.Compact(slices.Sorted(slices.Values(append(names, libraries...))))
	comment := "Packages of Debian " + debian.Suite + " that the image is made of and with: name, version, SHA-256.\n`make lock` writes this file; rootfs/files, rootfs/tools, rootfs/metal/firmware,\nrootfs/extensions and the lists in scripts/image name the packages. Extensions bring their libraries.\n"
	return archive.Relock(debian.LockFile(a), comment, names, os.Stdout)
}

// base fetches the packages and prepares the kernel's modules.
func (b *builder) base() (*base, error) {
	lock, err := b.lockedPackages()
	if err != nil {
		return nil, err
	}
	s, err := b.fetch(b.arch, lock)
	if err != nil {
		return nil, err
	}
	if b.cross() {
		s.host, err = b.hostPackages()
	}
	if err != nil {
		return nil, err
	}
	b.say("%d packages of Debian %s", len(s.packages), debian.Suite)
	return s, b.chooseModules(s)
}

// dir is the folder of an unpacked package, by the name that the lists use.
func (s *base) dir(name string) (string, error) {
	for _, p := range s.packages {
		if p.Asked() == name {
			return s.archive.Dir(p), nil
		}
	}
	return "", fmt.Errorf("cannot find package %s in %s; run 'make lock'", name, debian.LockFile(s.arch))
}

// read returns a file of an unpacked package.
func (s *base) read(name, file string) ([]byte, error) {
	dir, err := s.dir(name)
	if err != nil {
		return nil, err
	}
	return os.ReadFile(filepath.Join(dir, file))
}

// copyrightFile has the licences of an unpacked package.
func (s *base) copyrightFile(p debian.Package) string {
	return filepath.Join(s.archive.Dir(p), "usr/share/doc", p.Name, "copyright")
}

// produce returns the file that write creates at a temporary path.
func produce(name string, write func(path string) error) ([]byte, error) {
	dir, err := os.MkdirTemp("", "corebox-image")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	path := filepath.Join(dir, name)
	if err := write(path); err != nil {
		return nil, err
	}
	return os.ReadFile(path)
}

// tool runs a program of a package under a name, on the libraries of its own release, and
// returns what it printed.
func (s *base) tool(program, name string, args ...string) (string, error) {
	if s.host != nil {
		return s.host.tool(program, name, args...)
	}
	libc, err := s.dir("libc6")
	if err != nil {
		return "", err
	}
	var paths, found string
	for _, p := range s.packages {
		dir := s.archive.Dir(p)
		for _, libraries := range []string{s.arch.Libraries(), s.arch.Libraries() + "/systemd"} {
			if _, err := os.Stat(filepath.Join(dir, libraries)); err == nil {
				paths += ":" + filepath.Join(dir, libraries)
			}
		}
		if _, err := os.Stat(filepath.Join(dir, program)); err == nil {
			found = filepath.Join(dir, program)
		}
	}
	if found == "" {
		return "", fmt.Errorf("cannot find %s in any package of %s", program, toolsList)
	}
	args = append([]string{"--library-path", paths[1:], "--argv0", name, found}, args...)
	out, err := exec.Command(filepath.Join(libc, s.arch.DynamicLinker()), args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("cannot run %s: %w\n%s", name, err, out)
	}
	return string(out), nil
}

// chooseModules unpacks the modules of rootfs/modules and indexes them for libkmod. A
// folder that is there already was made from the same kernel and list.
func (b *builder) chooseModules(s *base) error {
	linux, err := s.linux()
	if err != nil {
		return err
	}
	kernels, err := filepath.Glob(filepath.Join(linux, "usr/lib/modules/*"))
	if err != nil || len(kernels) != 1 {
		return fmt.Errorf("expected the modules of exactly one kernel in %s", linux)
	}
	s.kernel = filepath.Base(kernels[0])
	if _, err := os.Stat(filepath.Join(kernels[0], "modules.dep")); err != nil {
		if err := s.depmod(linux, s.kernel); err != nil {
			return err
		}
	}
	extra, err := b.extraModules(s.kernel)
	if err != nil {
		return err
	}
	chosen, err := b.listedModules(kernels[0], extra)
	if err != nil {
		return err
	}
	for _, file := range chosen.Early {
		s.early = append(s.early, plain(file))
	}
	sum := sha256.New()
	fmt.Fprintln(sum, filepath.Base(linux), chosen.All)
	for _, module := range extra {
		fmt.Fprintln(sum, module.file, sha256.Sum256(module.data))
	}
	s.modules = filepath.Join(b.build, "apt/modules-"+hex.EncodeToString(sum.Sum(nil)[:6]))
	if _, err := os.Stat(s.modules); err == nil {
		return nil
	}
	temporary := s.modules + ".new"
	if err := os.RemoveAll(temporary); err != nil {
		return err
	}
	to := filepath.Join(temporary, "usr/lib/modules", s.kernel)
	if err := s.unpackModules(kernels[0], to, chosen.All); err != nil {
		return err
	}
	for _, module := range extra { // for depmod to find
		if err := writeFile(filepath.Join(to, module.file), module.data, 0o666); err != nil {
			return err
		}
	}
	if err := copyFiles(kernels[0], to, []string{"modules.builtin", "modules.builtin.modinfo", "modules.order"}); err != nil {
		return err
	}
	if err := s.depmod(temporary, s.kernel); err != nil {
		return err
	}
	b.say("%d modules of kernel %s", len(chosen.All), s.kernel)
	return os.Rename(temporary, s.modules)
}

// depmod makes the indexes below dir/usr/lib/modules.
func (s *base) depmod(dir, kernel string) error {
	if err := os.Symlink("usr/lib", filepath.Join(dir, "lib")); err != nil && !os.IsExist(err) {
		return err
	}
	_, err := s.tool("usr/bin/kmod", "depmod", "-b", dir, kernel)
	return err
}

func plain(module string) string { return module[:len(module)-len(filepath.Ext(module))] }

// unpackModules copies .ko.xz files and lets xz make .ko of them all.
func (s *base) unpackModules(from, to string, files []string) error {
	if err := copyFiles(from, to, files); err != nil {
		return err
	}
	args := []string{"-d"}
	for _, file := range files {
		args = append(args, filepath.Join(to, file))
	}
	_, err := s.tool("usr/bin/xz", "xz", args...)
	return err
}

func copyFiles(from, to string, files []string) error {
	for _, file := range files {
		data, err := os.ReadFile(filepath.Join(from, file))
		if err != nil {
			return err
		}
		if err := writeFile(filepath.Join(to, file), data, 0o666); err != nil {
			return err
		}
	}
	return nil
}

// writeFile also creates the directories above the file.
func writeFile(name string, data []byte, mode os.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o777); err != nil {
		return err
	}
	return os.WriteFile(name, data, mode)
}
