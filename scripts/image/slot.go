package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/cavaliergopher/cpio"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/uki"
	"github.com/corebox-os/corebox/pkg/disk/verity"
	"github.com/corebox-os/corebox/scripts/image/root"
)

// slot makes a version's root, hash tree, kernel and bootloader in the directory slot, which
// is all that an update consists of.
func (b *builder) slot(s *base) error {
	dir := filepath.Join(b.out, "slot")
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	tree, err := b.system(s)
	if err != nil {
		return fmt.Errorf("cannot assemble the root file system: %w", err)
	}
	unsignedModules, err := b.addExtensions(s, tree)
	if err != nil {
		return err
	}
	hash, err := b.rootImage(s, tree, dir)
	if err != nil {
		return fmt.Errorf("cannot create the EROFS image: %w", err)
	}
	// The root's own copy, so that a delta finds it in the running slot.
	file, _ := tree.Get(b.arch.Loader())
	loader, err := os.ReadFile(file.From)
	if err != nil {
		return fmt.Errorf("cannot read %s from the root file system: %w", b.arch.Loader(), err)
	}
	if err := os.WriteFile(filepath.Join(dir, "loader.efi"), loader, 0o666); err != nil {
		return err
	}
	return b.kernelImage(s, tree, dir, hash, unsignedModules)
}

// rootImage makes root.erofs, root.verity and roothash.
func (b *builder) rootImage(s *base, tree *root.Tree, dir string) (verity.Hash, error) {
	image := filepath.Join(dir, "root.erofs")
	// The initramfs has copies of these modules. The download holds them once only if both are
	// within the 128 MiB that zstd looks back; see also layout.Disk.KernelsLast.
	early := lists.Map(s.early, func(file string) string { return filepath.Join("usr/lib/modules", s.kernel, file) })
	seed, err := s.erofs(tree, image, early...)
	if err != nil {
		return verity.Hash{}, err
	}
	hash, err := hashTree(image, filepath.Join(dir, "root.verity"), layout.ID(seed, "verity"), seed)
	if err != nil {
		return verity.Hash{}, err
	}
	b.say("root hash: %s", hash)
	return hash, os.WriteFile(filepath.Join(dir, "roothash"), []byte(hash.String()+"\n"), 0o666)
}

func hashTree(image, tree string, id [16]byte, salt []byte) (verity.Hash, error) {
	data, err := section(image)
	if err != nil {
		return verity.Hash{}, err
	}
	out, err := os.Create(tree)
	if err != nil {
		return verity.Hash{}, err
	}
	defer out.Close()
	return verity.Format(data, verity.Superblock{UUID: id, Size: data.Size(), Salt: salt}, out)
}

// kernelImage makes corebox.efi.
func (b *builder) kernelImage(s *base, tree *root.Tree, dir string, hash verity.Hash, unsignedModules []byte) error {
	stub, err := s.read("systemd-boot-efi", b.arch.Stub())
	if err != nil {
		return err
	}
	kernel, err := s.read(kernelPackage(s.arch), "boot/vmlinuz-"+s.kernel)
	if err != nil {
		return err
	}
	release, _ := tree.Get("usr/lib/os-release")
	words, err := b.commandLine(hash)
	if err != nil {
		return err
	}
	early, err := b.initramfs(s)
	if err != nil {
		return fmt.Errorf("cannot build the initramfs: %w", err)
	}
	microcode, err := b.microcode(s)
	if err != nil {
		return fmt.Errorf("cannot add the CPU microcode: %w", err)
	}
	early = append(microcode, early...)
	sections := []uki.Section{
		{Name: ".osrel", Data: release.Data},
		{Name: ".cmdline", Data: []byte(words)},
		{Name: ".uname", Data: []byte(s.kernel)},
		{Name: ".initrd", Data: early},
		{Name: ".linux", Data: kernel},
	}
	if len(unsignedModules) > 0 {
		sections = append(sections, uki.Section{Name: ".modsig", Data: unsignedModules})
	}
	image, err := uki.Build(stub, append(sections, profiles(string(release.Data), words)...))
	if err != nil {
		return err
	}
	b.say("UKI: %d MiB, including an initramfs of %d MiB", len(image)>>20, len(early)>>20)
	if err := os.WriteFile(filepath.Join(dir, "version"), []byte(b.version+"\n"), 0o666); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(b.out, "vmlinuz"), kernel, 0o666); err != nil { // to try KVM with
		return err
	}
	return os.WriteFile(filepath.Join(dir, "corebox.efi"), image, 0o666)
}

// commandLine joins the words of rootfs/cmdline.
func (b *builder) commandLine(hash verity.Hash) (string, error) {
	lines, err := root.ReadLines("rootfs/cmdline", b.arch)
	if err != nil {
		return "", err
	}
	words := []string{"roothash=" + hash.String()}
	for _, line := range lines {
		words = append(words, strings.Fields(line)...)
	}
	if b.dev {
		words = append(words, "corebox.dev")
	}
	return strings.Join(words, " "), nil
}

// initramfs holds the small build of corebox as /init, the modules that it loads, and their
// order in /etc/modules. See docs/adr/0006-small-init.md. It is not compressed, which would
// put megabytes into every delta: see docs/adr/0018-payload-format.md.
func (b *builder) initramfs(s *base) ([]byte, error) {
	binary, err := os.ReadFile(b.binary("init"))
	if err != nil {
		return nil, fmt.Errorf("cannot find the binary; run 'make build': %w", err)
	}
	files := []cpioFile{{"init", 0o755, binary}}
	order := ""
	for _, file := range s.early {
		name := filepath.Join("lib/modules", s.kernel, file)
		data, err := os.ReadFile(filepath.Join(s.modules, "usr", name))
		if err != nil {
			return nil, err
		}
		order += "/" + name + "\n"
		files = append(files, cpioFile{name, 0o644, data})
	}
	aliases, err := s.earlyAliases()
	if err != nil {
		return nil, err
	}
	files = append(files, cpioFile{"etc/modules", 0o644, []byte(order)}, cpioFile{"etc/modules.alias", 0o644, aliases})
	archive, _, err := packCPIO(files...)
	return archive, err
}

type cpioFile struct {
	name string
	mode cpio.FileMode
	data []byte
}

// packCPIO archives files with the directories above them. lastOffset is where the last file's data begins.
func packCPIO(files ...cpioFile) (packed []byte, lastOffset int, err error) {
	var archive bytes.Buffer
	w := cpio.NewWriter(&archive)
	folders := map[string]bool{}
	for _, f := range files {
		for i, c := range f.name {
			if c == '/' && !folders[f.name[:i]] {
				folders[f.name[:i]] = true
				if err := w.WriteHeader(&cpio.Header{Name: f.name[:i], Mode: cpio.TypeDir | 0o755, ModTime: root.Epoch}); err != nil {
					return nil, 0, err
				}
			}
		}
		if err := w.WriteHeader(&cpio.Header{Name: f.name, Mode: cpio.TypeReg | f.mode, Size: int64(len(f.data)), ModTime: root.Epoch}); err != nil {
			return nil, 0, err
		}
		lastOffset = archive.Len()
		if _, err := w.Write(f.data); err != nil {
			return nil, 0, err
		}
	}
	err = w.Close()
	return archive.Bytes(), lastOffset, err
}
