// Package installer puts the version that a node runs, an image or a release on a disk. The applet install
// asks the questions; what a disk looks like is package layout's business.
package installer

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/disk"
	devices "github.com/corebox-os/corebox/pkg/disk/block"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/extension"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/disk/verity"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
)

const cmdline = "/proc/cmdline"

// Tests replace openDisk, so that files can be disks.
var openDisk = disk.Open

// A Source is a slot to install, with its boot files.
type Source struct {
	Version    string
	slot       layout.Slot
	esp        []fat.File
	grub       []byte
	bios       bool              // this host has no UEFI
	extensions extension.Catalog // those that a live node takes from its ISO
	files      []*os.File
}

// Running opens the slot that this machine runs. The root is read through dm-verity: what
// is damaged is never copied.
func Running() (*Source, error) {
	s := &Source{}
	err := s.open()
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Source) open() error {
	words, err := os.ReadFile(cmdline)
	if err != nil {
		return err
	}
	s.slot.Hash, err = rootHash(string(words))
	if err != nil {
		return err
	}
	if s.slot.Hash == (verity.Hash{}) {
		return errors.New("cannot find the running slot: there is no roothash= on the kernel's command line; this must run on a corebox node")
	}
	root, tree, err := s.openRoot()
	if err != nil {
		return fmt.Errorf("cannot open the running slot: %w", err)
	}
	head, err := verity.ReadSuperblock(tree)
	if err != nil {
		return err
	}
	s.slot.Root = io.NewSectionReader(root, 0, head.Size)
	s.slot.Tree = io.NewSectionReader(tree, 0, verity.TreeSize(head.Size))
	if live.Active() {
		return s.openLiveKernel()
	}
	return s.openKernel()
}

// rootHash returns the zero value if a kernel command line has none.
func rootHash(words string) (hash verity.Hash, err error) {
	for word := range strings.FieldsSeq(words) {
		if text, ok := strings.CutPrefix(word, "roothash="); ok {
			hash, err = verity.ParseHash(text)
		}
		if err != nil {
			break
		}
	}
	return hash, err
}

// openRoot opens the verified root and the partition with its hash tree. That one is found
// from the root, not by its ID: another disk may hold a copy of the slot.
func (s *Source) openRoot() (root, tree *os.File, err error) {
	if root, err = s.file("/dev/mapper/root"); err != nil {
		return nil, nil, err
	}
	all, err := devices.Host().Devices()
	if err != nil {
		return nil, nil, err
	}
	mapped := slices.IndexFunc(all, func(d devices.Device) bool { return d.Path == root.Name() })
	for _, d := range all {
		if mapped < 0 || !slices.Contains(all[mapped].Parents, d.Name) {
			continue
		}
		if tree, err = s.file(d.Path); err != nil {
			return nil, nil, err
		}
		if _, err := verity.ReadSuperblock(tree); err == nil {
			return root, tree, nil
		}
	}
	return nil, nil, fmt.Errorf("%s is not a dm-verity device", root.Name())
}

// openKernel reads the running kernel from the ESP, and the boot loader from the root.
func (s *Source) openKernel() (err error) {
	d, err := bootdisk.Open()
	if err != nil {
		return fmt.Errorf("cannot find the running kernel: %w", err)
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	state, err := d.State()
	if err != nil {
		return fmt.Errorf("cannot find the running kernel: %w", err)
	}
	_, uki, err := d.Source()
	if err != nil {
		return fmt.Errorf("cannot find the running kernel: %w", err)
	}
	kernel, err := io.ReadAll(uki)
	if err != nil {
		return fmt.Errorf("cannot read the running kernel: %w", err)
	}
	boot, err := os.ReadFile("/" + arch.Host().Loader())
	if err != nil {
		return fmt.Errorf("cannot read the boot loader: %w", err)
	}
	boot, err = d.LoaderFor(uki, boot)
	if err != nil {
		return fmt.Errorf("cannot read the signed boot loader: %w", err)
	}
	if s.grub, err = os.ReadFile("/" + layout.GRUBPath); err != nil && arch.Host().HasBIOS() {
		return fmt.Errorf("cannot read the boot loader for a BIOS: %w", err)
	}
	origin, err := esp.BootOrigin(os.DirFS("/"))
	if err != nil {
		return err
	}
	s.Version, s.bios = state.Running.Version, origin.BIOS
	s.esp = layout.BootFiles(boot, layout.Kernel(s.Version, kernel))
	return nil
}

func (s *Source) file(path string) (*os.File, error) {
	f, err := os.Open(path)
	if err == nil {
		s.files = append(s.files, f)
	}
	return f, err
}

// Close lets go of the slot.
func (s *Source) Close() {
	for _, f := range s.files {
		f.Close()
	}
}

// Write fills a disk with the slot, reads everything back and compares it. say hears what
// is being done.
func (s *Source) Write(path string, say func(string)) error {
	target, err := openDisk(path, os.O_RDWR|unix.O_EXCL)
	if err != nil {
		return err
	}
	defer target.Close()
	plan := s.plan(target)
	if live.Active() {
		plan.StateAttributes = live.Installed
	}
	if s.bios && !plan.BootsFromBIOS() {
		return fmt.Errorf("cannot use %s: a BIOS cannot boot from its %d-byte sectors; switch this host to UEFI", path, target.Sector)
	}
	if target.Size < layout.MinDisk {
		return fmt.Errorf("cannot use %s: it has %d MiB, and corebox needs %d", path, target.Size>>20, int64(layout.MinDisk)>>20)
	}
	say(fmt.Sprintf("writing corebox %s to %s", s.Version, path))
	err = writeAtomically(target, plan, func() error {
		say("reading it back")
		// Without its buffers the kernel must ask the disk itself.
		return unix.IoctlSetInt(int(target.Fd()), unix.BLKFLSBUF, 0)
	})
	if err != nil {
		return fmt.Errorf("cannot install to %s: %w", path, err)
	}
	err = target.Reread()
	if errors.Is(err, unix.EINVAL) { // this host shows no partitions of it, as of a loop device without -P
		return nil
	}
	return err
}

func (s *Source) plan(target *disk.Disk) layout.Disk {
	seed := make([]byte, 32)
	rand.Read(seed)
	files := slices.Concat(s.esp, s.extensionFiles())
	return layout.Disk{Size: target.Size, Sector: target.Sector, Seed: seed, ESP: files, Slots: []layout.Slot{s.slot}, GRUB: s.grub}
}
