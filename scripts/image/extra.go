package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/scripts/image/internal/needs"
	"github.com/corebox-os/corebox/scripts/image/root"
)

const extraList = "usr/share/corebox/extra"

// extraFiles returns what the directory of extra files holds for the root: all but its lists.
// The tree is empty if there is no such directory.
func (b *builder) extraFiles() (*root.Tree, error) {
	extra := root.NewTree()
	if b.extra == "" {
		return extra, nil
	}
	// With the slash, a link to a directory is followed, and a file is an error.
	err := filepath.WalkDir(b.extra+"/", func(file string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := strings.TrimPrefix(file, b.extra+"/")
		switch {
		case name == ".git" && entry.IsDir():
			return fs.SkipDir
		case slices.Contains([]string{"", ".git", "modules", "left-out"}, name):
			return nil
		case entry.Type()&^(fs.ModeDir|fs.ModeSymlink) != 0:
			return fmt.Errorf("%s is not a file, a directory or a link", file)
		}
		return extra.Copy(name, file)
	})
	if err != nil {
		return nil, fmt.Errorf("cannot read the extra files: %w", err)
	}
	return extra, nil
}

// addExtra copies the extra files over a finished root.
func (b *builder) addExtra(t *root.Tree) error {
	extra, err := b.extraFiles()
	if err != nil {
		return err
	}
	list := ""
	for _, name := range extra.Names() {
		f, _ := extra.Get(name)
		if err := checkExtraFile(t, name, f); err != nil {
			return fmt.Errorf("cannot add %s: %w", filepath.Join(b.extra, name), err)
		}
		if err := b.checkProgramArch(name, f); err != nil {
			return fmt.Errorf("cannot add %s: %w", filepath.Join(b.extra, name), err)
		}
		existingDirectory := f.Mode.IsDir() && t.Has(name) // keeps its mode
		if !existingDirectory {
			t.Put(name, f)
		}
		if !f.Mode.IsDir() {
			list += name + "\n"
		}
	}
	if list != "" { // so that the publisher is told of a later release that lacks them
		t.Text(extraList, []byte(list))
	}
	return nil
}

// checkExtraFile refuses what a node would not see, and what would break the image.
func checkExtraFile(t *root.Tree, name string, f root.File) error {
	mountPoints := []string{"dev", "efi", "media", "mnt", "proc", "run", "sys", "tmp", "var"}
	identity := []string{"usr/bin/corebox", "usr/lib/os-release", "etc/os-release", manifestPath, catalogPath, extraList}
	old, exists := t.Get(name)
	switch {
	case slices.Contains(mountPoints, name):
		return fmt.Errorf("a node mounts another file system at /%s; put files below usr or etc", name)
	case slices.Contains(identity, name):
		return errors.New("only the image builder writes this file")
	case f.Mode.IsDir() && old.Link != "":
		return fmt.Errorf("/%s is a link to %s on a node; put programs in usr/bin, and other files below usr/lib or etc", name, old.Link)
	case exists && f.Mode.IsDir() != old.Mode.IsDir():
		return errors.New("a file cannot replace a directory, nor a directory a file")
	}
	return nil
}

// An extraModule is a kernel module that is not Debian's.
type extraModule struct {
	file    string // below the kernel's directory
	data    []byte
	depends []string
}

// extraModules returns the modules among the extra files, which must be built for the kernel.
func (b *builder) extraModules(kernel string) ([]extraModule, error) {
	extra, err := b.extraFiles()
	if err != nil {
		return nil, err
	}
	dir := "usr/lib/modules/" + kernel + "/"
	var modules []extraModule
	for _, name := range extra.Names() {
		f, _ := extra.Get(name)
		if f.Mode.IsDir() || !strings.HasPrefix(name, "usr/lib/modules/") {
			continue
		}
		source := filepath.Join(b.extra, name)
		file, inKernelDir := strings.CutPrefix(name, dir)
		if !inKernelDir || path.Ext(name) != ".ko" || f.Link != "" {
			return nil, fmt.Errorf("cannot add %s: expected uncompressed .ko files in %sextra", source, dir)
		}
		module, err := readModule(source, kernel)
		if err != nil {
			return nil, fmt.Errorf("cannot add %s: %w", source, err)
		}
		module.file = file
		modules = append(modules, module)
	}
	return modules, nil
}

func readModule(source, kernel string) (extraModule, error) {
	data, err := os.ReadFile(source)
	if err != nil {
		return extraModule{}, err
	}
	info, err := needs.ModuleInfo(data)
	if err != nil {
		return extraModule{}, fmt.Errorf("it is not a kernel module: %w", err)
	}
	builtFor, _, _ := strings.Cut(strings.Join(info["vermagic"], " "), " ")
	if builtFor != kernel {
		return extraModule{}, fmt.Errorf("it was built for the kernel %q, and the image has %s", builtFor, kernel)
	}
	depends := strings.FieldsFunc(strings.Join(info["depends"], ","), func(c rune) bool { return c == ',' })
	return extraModule{data: data, depends: depends}, nil
}
