package bootdisk

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/verity"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/internal/region"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/internal/sdboot"
)

const maxVersion = 64 // bytes

// Sizes are the parts of a release, in bytes.
type Sizes struct{ Root, Verity, UKI int64 }

// A File is a partition of the idle slot. Reads after Sync come from the medium.
type File interface {
	io.ReaderAt
	io.WriterAt
	Sync() error
}

// Begin empties the other slot and returns its partitions, writable until Stage succeeds.
// It leaves their contents alone, so an interrupted update can call it again and resume.
// With ErrNotBlessed, ErrSlotSize or ErrESPFull nothing has changed.
func (d *Disk) Begin(sizes Sizes) (root, verity File, err error) {
	err = d.change("begin the update", func(v *view) error {
		switch {
		case sizes.Root <= 0 || sizes.Verity <= 0 || sizes.UKI <= 0:
			return fmt.Errorf("sizes must be positive, not %+v", sizes)
		case v.running.status != Good:
			return ErrNotBlessed
		case sizes.Root > v.other.root.Size:
			return fmt.Errorf("%w: the root needs %d bytes and %s has %d", ErrSlotSize, sizes.Root, v.other.root.Name, v.other.root.Size)
		case sizes.Verity > v.other.tree.Size:
			return fmt.Errorf("%w: the hash tree needs %d bytes and %s has %d", ErrSlotSize, sizes.Verity, v.other.tree.Name, v.other.tree.Size)
		}
		if err := v.vacate(sizes.UKI); err != nil {
			return err
		}
		root = idleFile{region.Of(d.medium, v.other.root), d, d.stagings.Load()}
		verity = idleFile{region.Of(d.medium, v.other.tree), d, d.stagings.Load()}
		return nil
	})
	return root, verity, err
}

// vacate removes the other slot's UKI, provided that one of size bytes then fits.
func (v *view) vacate(size int64) error {
	if err := v.checkSpace(size, v.other.file.Size()); err != nil {
		return err
	}
	v.other.status = Empty
	return v.commit()
}

// checkSpace leaves the reserve, a workspace, and as much again for what commit stores. That
// counts as free, so the result is the same before and after the first one.
func (v *view) checkSpace(size, freed int64) error {
	free, err := v.files.Free()
	if err != nil {
		return err
	}
	for _, name := range []string{esp.Folder + "/" + reserveName, esp.Folder + "/" + recordsName, grubStateFile, esp.LastResortFile, path.Dir(esp.LastResortFile)} {
		file, err := v.files.Stat(name)
		hasClusters := file.IsDir() || file.Size() > 0
		if err == nil && hasClusters {
			freed += max(file.Size(), v.files.ClusterSize())
		}
	}
	if available := max(free+freed-3*v.workspace(), 0); size > available {
		return fmt.Errorf("%w: %d bytes are needed and %d are available", ErrESPFull, size, available)
	}
	return nil
}

type idleFile struct {
	File
	disk     *Disk
	stagings int64
}

func (f idleFile) WriteAt(b []byte, at int64) (int, error) {
	if f.disk.stagings.Load() != f.stagings {
		return 0, errors.New("cannot write to a slot that has been staged")
	}
	return f.File.WriteAt(b, at)
}

// Stage completes the slot that Begin emptied, without making it bootable. It reads both
// partitions back against rootHash, and refuses a UKI that is truncated or belongs to
// another version or root. The version must differ from the running one.
func (d *Disk) Stage(version, rootHash string, uki *io.SectionReader) error {
	return d.change(fmt.Sprintf("stage version %q", version), func(v *view) error {
		s, image := v.other, sdboot.Inspect(uki)
		if v.running.status != Good {
			return ErrNotBlessed
		}
		if s.status != Empty && s.status != Staged {
			return fmt.Errorf("slot %s still holds version %s", s.name, s.image.Version)
		}
		if err := checkImage(image, v.running.image, version, rootHash); err != nil {
			return err
		}
		if err := d.checkSignature("the kernel image", uki); err != nil {
			return err
		}
		if err := d.checkRoot(s, image.RootHash); err != nil {
			return fmt.Errorf("slot %s: %w", s.name, err)
		}
		if err := v.vacate(uki.Size()); err != nil {
			return err
		}
		if err := d.setPartitionIDs(v, image.RootHash); err != nil {
			return err
		}
		sum := sha256.New()
		file, err := v.files.Store("corebox_"+version+stagedSuffix, io.TeeReader(io.NewSectionReader(uki, 0, uki.Size()), sum), uki.Size())
		if err != nil {
			return err
		}
		s.file, s.image, s.status, s.record = file, image, Staged, record{SHA256: hex.EncodeToString(sum.Sum(nil))}
		d.stagings.Add(1)
		return v.commit()
	})
}

func checkImage(image, running sdboot.Image, version, rootHash string) error {
	const allowed = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-~^"
	hash, err := verity.ParseHash(rootHash)
	switch {
	case err != nil:
		return err
	case version == "" || len(version) > maxVersion || strings.Trim(version, allowed) != "":
		return fmt.Errorf("a version is 1 to %d letters, digits and characters of \".-~^\"", maxVersion)
	case image.Err != nil:
		return fmt.Errorf("the kernel image is unusable: %w", image.Err)
	case !image.Kernel || image.SortKey != running.SortKey:
		return fmt.Errorf("the kernel image is not one of %s", running.SortKey)
	case image.Arch != running.Arch:
		return fmt.Errorf("the kernel image is for %s, and this node is %s", image.Arch, running.Arch)
	case image.Version != version:
		return fmt.Errorf("the kernel image is that of version %q", image.Version)
	case image.RootHash != hash:
		return fmt.Errorf("the kernel image boots the root %s, not %s", image.RootHash, hash)
	case hash == running.RootHash || strings.EqualFold(version, running.Version) || esp.CompareVersions(version, running.Version) == 0:
		return errors.New("the running slot has the same version or root")
	}
	return nil
}

func (d *Disk) checkRoot(s *slot, hash verity.Hash) error {
	tree := region.Of(d.medium, s.tree)
	head, err := verity.ReadSuperblock(tree)
	if err != nil {
		return err
	}
	if head.Size > s.root.Size { // Check allocates by this size
		return fmt.Errorf("%w: the hash tree covers %d bytes", ErrSlotSize, head.Size)
	}
	return verity.Check(region.Of(d.medium, s.root), tree, hash)
}

// setPartitionIDs lets the new UKI find the other slot. The kernel need not be told: no
// partition moves.
func (d *Disk) setPartitionIDs(v *view, hash verity.Hash) error {
	// Changing the backup table is only safe while the primary one is intact.
	if v.table.Damage != nil {
		if err := v.table.Write(d.medium); err != nil {
			return err
		}
	}
	root, tree := hash.Partitions()
	for i, p := range v.table.Partitions {
		switch p.Number {
		case v.other.root.Number:
			v.table.Partitions[i].ID = root
		case v.other.tree.Number:
			v.table.Partitions[i].ID = tree
		}
	}
	return v.table.Write(d.medium)
}
