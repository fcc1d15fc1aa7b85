package installer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/grub"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/uki"
	"github.com/corebox-os/corebox/pkg/disk/verity"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// maxImage is the most that is unpacked of an image, nearly all of it holes.
const maxImage = 64 << 30

var errNotAnImage = errors.New("it is not a raw image of corebox; convert other formats with 'qemu-img convert -O raw'")

// FromImage opens a raw disk image that has never booted. It may be compressed, and is then
// unpacked into a temporary file. The root is checked against the hash in the image's kernel.
func FromImage(image *os.File) (*Source, error) {
	s := &Source{}
	raw, size, err := s.unpack(image)
	if err == nil {
		err = s.openImage(raw, size)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Source) unpack(image *os.File) (io.ReaderAt, int64, error) {
	head := make([]byte, 16)
	_, err := image.ReadAt(head, 0) // fails for a pipe
	if err == nil && archive.Detect(head) == archive.Plain {
		size, err := image.Seek(0, io.SeekEnd)
		return image, size, err
	}
	plain, _, err := archive.Open(image)
	if err != nil {
		return nil, 0, err
	}
	defer func() { _ = plain.Close() }()
	raw, err := os.CreateTemp("", "corebox-image")
	if err != nil {
		return nil, 0, err
	}
	s.files = append(s.files, raw)
	if err := os.Remove(raw.Name()); err != nil {
		return nil, 0, err
	}
	size, err := copySparse(raw, plain)
	return raw, size, err
}

func copySparse(to *os.File, from io.Reader) (size int64, err error) {
	block, zeros := make([]byte, 64<<10), make([]byte, 64<<10)
	for size <= maxImage {
		n, err := from.Read(block)
		if !bytes.Equal(block[:n], zeros[:n]) {
			if _, err := to.WriteAt(block[:n], size); err != nil {
				return 0, err
			}
		}
		size += int64(n)
		if err == io.EOF {
			return size, to.Truncate(size)
		}
		if err != nil {
			return 0, err
		}
	}
	return 0, fmt.Errorf("it is larger than %d GiB", maxImage>>30)
}

func (s *Source) openImage(raw io.ReaderAt, size int64) error {
	table, err := gpt.Read(raw, size, 512)
	if err != nil || !isCorebox(table) {
		return errNotAnImage
	}
	boot, _ := table.FindType(gpt.ESP) // isCorebox has found both
	state, _ := table.FindType(gpt.Var)
	if state.End() > size {
		return errors.New("it is truncated")
	}
	if empty, err := ext4.Empty(io.NewSectionReader(raw, state.Start, state.Size), state.Size); err != nil || !empty {
		return errors.New("it is the disk of a node that has booted, whose data would be left out")
	}
	files, err := fat.Open(readOnly{io.NewSectionReader(raw, boot.Start, boot.Size)}, boot.Size)
	if err != nil {
		return fmt.Errorf("cannot read its ESP: %w", err)
	}
	if err := s.copyESP(files, ""); err != nil {
		return fmt.Errorf("cannot read its ESP: %w", err)
	}
	if err := s.findKernel(); err != nil {
		return err
	}
	dataID, treeID := s.slot.Hash.Partitions()
	data, hasData := table.Find(dataID)
	tree, hasTree := table.Find(treeID)
	if !hasData || !hasTree {
		return errors.New("it has no slot for its kernel")
	}
	if err := s.setSlot(io.NewSectionReader(raw, data.Start, data.Size), io.NewSectionReader(raw, tree.Start, tree.Size)); err != nil {
		return err
	}
	if _, err := files.Stat(grub.ScriptFile); err != nil { // it is signed, or not for x86-64
		return nil
	}
	return s.readGRUB()
}

// copyESP leaves out another node's config, and GRUB's files, which layout writes anew.
func (s *Source) copyESP(files *fat.FS, dir string) error {
	const maxDepth, maxFiles, maxSize = 8, 64, 256 << 20
	if strings.Count(dir, "/") > maxDepth {
		return errors.New("its directories are nested too deeply")
	}
	entries, err := files.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := path.Join(dir, e.Name)
		switch {
		case name == source.SeedDir, name == grub.ScriptFile, name == esp.Folder+"/"+grub.StateName:
		case len(s.esp) >= maxFiles:
			err = fmt.Errorf("it has more than %d files", maxFiles)
		case e.IsDir():
			err = s.copyESP(files, name)
		default:
			var data []byte
			data, err = files.ReadFile(name, maxSize)
			s.esp = append(s.esp, fat.File{Path: name, Data: data})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// findKernel takes the version and the root hash from the only kernel on the ESP.
func (s *Source) findKernel() error {
	for _, file := range s.esp {
		entry, isKernel := esp.ParseEntry(path.Base(file.Path))
		if !isKernel {
			continue
		}
		if s.Version != "" {
			return errors.New("it has more than one version")
		}
		words, err := uki.Read(bytes.NewReader(file.Data), ".cmdline")
		if err != nil {
			return fmt.Errorf("cannot read its kernel: %w", err)
		}
		s.Version = entry.Version
		s.slot.Hash, err = rootHash(strings.TrimRight(string(words), "\x00"))
		if err != nil {
			return err
		}
	}
	if s.slot.Hash == (verity.Hash{}) {
		return errNotAnImage
	}
	return nil
}

// setSlot checks a root and its hash tree against s.slot.Hash.
func (s *Source) setSlot(root, tree io.ReaderAt) error {
	head, err := verity.ReadSuperblock(tree)
	if err == nil && head.Size > layout.RootSize {
		err = errors.New("it is larger than a slot")
	}
	if err == nil {
		err = verity.Check(root, tree, s.slot.Hash)
	}
	if err != nil {
		return fmt.Errorf("its root is damaged: %w", err)
	}
	s.slot.Root = io.NewSectionReader(root, 0, head.Size)
	s.slot.Tree = io.NewSectionReader(tree, 0, verity.TreeSize(head.Size))
	return nil
}
