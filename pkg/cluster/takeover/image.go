package takeover

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cavaliergopher/cpio"
	"github.com/erofs/go-erofs"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/corebox-os/corebox/pkg/base/kmod"
	"github.com/corebox-os/corebox/pkg/disk/uki"
	"github.com/corebox-os/corebox/pkg/node/liveimage"
	"github.com/corebox-os/corebox/pkg/node/slotdir"
)

// An image is a live system that has its release in its initramfs, and so needs no network to start.
type image struct {
	needs
	data       []byte // the kernel, and then the compressed initramfs
	kernelSize int64
	helper     []byte // the release's binary, for gzip -d
}

// carried are files that init puts below /run, by their paths.
type carried map[string][]byte

// appendTo adds an archive to an initramfs that has a size so far.
func (c carried) appendTo(w io.Writer, size int64) error {
	if _, err := w.Write(make([]byte, -size&3)); err != nil { // an archive starts at a multiple of four
		return err
	}
	archive := cpio.NewWriter(w)
	for _, file := range slices.Sorted(maps.Keys(c)) {
		name := "carried" + file
		for i, letter := range name {
			if letter != '/' {
				continue
			}
			if err := archive.WriteHeader(&cpio.Header{Name: name[:i], Mode: cpio.TypeDir | 0o755}); err != nil {
				return err
			}
		}
		header := cpio.Header{Name: name, Mode: cpio.TypeReg | 0o600, Size: int64(len(c[file]))}
		if strings.HasPrefix(file, unitDir) {
			header.Mode |= 0o044
		}
		if err := archive.WriteHeader(&header); err != nil {
			return err
		}
		if _, err := archive.Write(c[file]); err != nil {
			return err
		}
	}
	return archive.Close()
}

func readRelease(dir string) (carried, error) {
	files := carried{}
	for _, name := range []string{"root.erofs", "root.verity", "corebox.efi"} {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		files[liveDir+"/"+name] = data
	}
	extensions, _ := fs.Glob(os.DirFS(dir), "extensions/*.raw") // the pattern is valid
	for _, name := range extensions {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		files[fmt.Sprintf("%s/corebox-extensions/%.8x.raw", espDir, sha256.Sum256(data))] = data
	}
	return files, nil
}

func buildImage(slot slotdir.Slot) (m image, err error) {
	files, err := readRelease(slot.Dir)
	if err != nil {
		return m, err
	}
	section := func(name string) *io.SectionReader {
		data := files[liveDir+"/"+name]
		return io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
	}
	r := liveimage.Release{Version: slot.Version, UKI: files[liveDir+"/corebox.efi"], Root: section("root.erofs"), Tree: section("root.verity")}
	root, err := erofs.Open(r.Root)
	if err != nil {
		return m, err
	}
	r.ReadFile = func(name string) ([]byte, error) { return fs.ReadFile(root, name) }
	if err := m.readDrivers(r); err != nil {
		return m, err
	}
	if err := m.packHelper(r); err != nil {
		return m, err
	}
	err = m.pack(r, files)
	return m, err
}

func (m *image) packHelper(r liveimage.Release) error {
	binary, err := r.ReadFile("usr/bin/corebox")
	if err != nil {
		return err
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write(binary) // Close returns the error
	err = w.Close()
	m.helper = packed.Bytes()
	return err
}

func (m *image) pack(r liveimage.Release, files carried) error {
	derived, err := liveimage.Build(r)
	if err != nil {
		return err
	}
	kernel, _ := derived.Open("vmlinuz", liveimage.Boot{}) // every image has both
	initramfs, _ := derived.Open("initrd", liveimage.Boot{})
	var packed bytes.Buffer
	m.kernelSize, err = packed.ReadFrom(kernel)
	if err != nil {
		return err
	}
	w, err := zstd.NewWriter(&packed)
	if err != nil {
		return err
	}
	defer func() { _ = w.Close() }()
	unpacked, err := io.Copy(w, initramfs)
	if err != nil {
		return err
	}
	if err := files.appendTo(w, unpacked); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	for _, data := range files {
		unpacked += int64(len(data))
	}
	m.data = packed.Bytes()
	// An initramfs may fill half of the memory that its compressed form leaves. During the
	// load, the old system has that form three times: as a file, as read, and as placed.
	const reserve = 100 << 20
	m.memory, m.freeMemory = 2*unpacked+int64(len(m.data))+reserve, 3*int64(len(m.data))+reserve/2
	return nil
}

func (m *image) readDrivers(r liveimage.Release) error {
	kernel, err := uki.Read(bytes.NewReader(r.UKI), ".uname")
	if err != nil {
		return err
	}
	initramfs, err := uki.Read(bytes.NewReader(r.UKI), ".initrd")
	if err != nil {
		return err
	}
	dir, lists := "lib/modules/"+string(kernel)+"/", map[string]string{}
	for _, name := range []string{"alias", "dep", "builtin"} {
		text, err := r.ReadFile("usr/" + dir + "modules." + name)
		if err != nil {
			return err
		}
		lists[name] = string(text)
	}
	aliases := driverSet{}
	for line := range strings.Lines(lists["alias"]) {
		if words := strings.Fields(line); len(words) == 3 {
			aliases[words[2]] = append(aliases[words[2]], words[1])
		}
	}
	early := map[string]bool{}
	for _, rest := range bytes.Split(initramfs, []byte(dir))[1:] { // it is not compressed
		file, _, _ := bytes.Cut(rest, []byte{0})
		early[string(file)] = true
	}
	m.cards, m.disks = driverSet{}, driverSet{}
	for line := range strings.Lines(lists["dep"] + lists["builtin"]) {
		file, _, isLoadable := strings.Cut(line, ":")
		name, _, _ := strings.Cut(kmod.Normal(path.Base(file)), ".")
		m.cards[name] = aliases[name]
		if early[file] || !isLoadable {
			m.disks[name] = aliases[name]
		}
	}
	return nil
}
