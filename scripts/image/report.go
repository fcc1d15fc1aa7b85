package main

import (
	"bytes"
	"cmp"
	"debug/elf"
	"debug/gosym"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/corebox-os/corebox/pkg/disk/uki"
)

// report prints what `make release` publishes about an image.
func (b *builder) report(w io.Writer, kind string) error {
	if kind == "notices" {
		return b.binaryNotices(w)
	}
	b.quiet = true
	s, err := b.base()
	if err != nil {
		return err
	}
	if kind == "sbom" {
		return b.sbom(w, s)
	}
	return b.sizes(w, s)
}

// binaryNotices writes the licences of everything that is linked into the binary.
func (b *builder) binaryNotices(w io.Writer) error {
	var all bytes.Buffer
	add := func(name string, text []byte) { fmt.Fprintf(&all, "==> %s <==\n%s\n", name, text) }
	if err := moduleNotices(b.binary("corebox"), add); err != nil {
		return err
	}
	libraries, err := b.fetchNamed(b.arch, staticPackages())
	if err != nil {
		return err
	}
	type notice struct{ name, file string }
	var notices []notice
	for _, library := range libraries.packages {
		notices = append(notices, notice{library.Name + "/copyright", libraries.copyrightFile(library)})
	}
	const lgpl = "common-licenses/LGPL-2.1" // both refer to it
	for _, n := range append(notices, notice{lgpl, "/usr/share/" + lgpl}) {
		text, err := os.ReadFile(n.file)
		if err != nil {
			return fmt.Errorf("cannot read the licence of a static library: %w", err)
		}
		add(n.name, text)
	}
	_, err = all.WriteTo(w)
	return err
}

// sizes lists the parts of a slot, and the code in the binary by its origin.
func (b *builder) sizes(w io.Writer, s *base) error {
	parts, err := b.parts(s)
	if err != nil {
		return err
	}
	z, err := zstd.NewWriter(nil)
	if err != nil {
		return err
	}
	compressed := map[string]int{}
	for name, data := range parts {
		compressed[name] = len(z.EncodeAll(data, nil))
	}
	code, err := codeSizes(b.binary("corebox"))
	if err != nil {
		return err
	}
	text := "    MiB  zstd -3  part of the image\n"
	for _, name := range largest(compressed) {
		text += fmt.Sprintf("%7.1f  %7.1f  %s\n", mib(len(parts[name])), mib(compressed[name]), name)
	}
	text += "\n    MiB  machine code in /usr/bin/corebox, the 15 largest origins\n"
	for _, name := range largest(code)[:min(15, len(code))] {
		text += fmt.Sprintf("%7.1f  %s\n", mib(code[name]), name)
	}
	_, err = io.WriteString(w, text)
	return err
}

func mib(bytes int) float64 { return float64(bytes) / (1 << 20) }

func largest(sizes map[string]int) []string {
	return slices.SortedFunc(maps.Keys(sizes), func(a, b string) int { return cmp.Or(sizes[b]-sizes[a], strings.Compare(a, b)) })
}

// parts returns the contents of the slot's files, joined by kind.
func (b *builder) parts(s *base) (map[string][]byte, error) {
	tree, err := b.system(s)
	if err != nil {
		return nil, err
	}
	parts := map[string][]byte{}
	for _, name := range tree.Names() {
		f, _ := tree.Get(name)
		data, err := f.Contents()
		if err != nil {
			return nil, err
		}
		parts[partOf(name)] = append(parts[partOf(name)], data...)
	}
	image, err := os.ReadFile(filepath.Join(b.out, "slot/corebox.efi"))
	if err != nil {
		return nil, err
	}
	for name, section := range map[string]string{"kernel": ".linux", "initramfs": ".initrd"} {
		if parts[name], err = uki.Read(bytes.NewReader(image), section); err != nil {
			return nil, err
		}
	}
	return parts, nil
}

func partOf(file string) string {
	switch {
	case file == "usr/bin/corebox":
		return "/usr/bin/corebox"
	case strings.HasPrefix(file, "usr/lib/modules/"):
		return "kernel modules"
	case strings.HasPrefix(file, firmwareDir):
		return "firmware"
	case file == toolsImagePath:
		return "tools image"
	case strings.Contains(file, "systemd") || strings.Contains(file, "udev") || strings.HasPrefix(file, "usr/bin/"):
		return "systemd"
	case strings.Contains(file, "-linux-gnu/"):
		return "shared libraries"
	}
	return "time zones, certificates, licences and the rest"
}

// codeSizes reads the function table, which survives strip.
func codeSizes(binary string) (map[string]int, error) {
	f, err := elf.Open(binary)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	lines, text := f.Section(".gopclntab"), f.Section(".text")
	if lines == nil || text == nil {
		return nil, errors.New("cannot find Go's function table in " + binary)
	}
	data, err := lines.Data()
	if err != nil {
		return nil, err
	}
	table, err := gosym.NewTable(nil, gosym.NewLineTable(data, text.Addr))
	if err != nil {
		return nil, err
	}
	sizes := map[string]int{}
	for _, function := range table.Funcs {
		path := strings.Split(function.PackageName(), "/")
		origin := strings.Join(path[:min(len(path), 3)], "/")
		if !strings.Contains(path[0], ".") {
			origin = "Go's standard library"
		}
		sizes[origin] += int(function.End - function.Entry)
	}
	return sizes, nil
}
