package root

import (
	"bytes"
	"debug/elf"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// Libraries adds the shared libraries that the programs of the tree name, and those that
// these name in turn. dirs are the unpacked packages that may have them.
func (t *Tree) Libraries(dirs []string) error {
	known := map[string]string{} // file name: the package that has it
	for _, dir := range dirs {
		for _, where := range []string{"usr/lib/*-linux-gnu/*.so*", "usr/lib/*-linux-gnu/systemd/*.so"} {
			files, err := filepath.Glob(filepath.Join(dir, where))
			if err != nil {
				return err
			}
			for _, file := range files {
				known[filepath.Base(file)] = file
			}
		}
	}
	done := map[string]bool{}
	for more := true; more; {
		more = false
		for _, name := range t.Names() {
			if done[name] {
				continue
			}
			done[name], more = true, true
			needed, err := needed(t.files[name])
			if err != nil {
				return fmt.Errorf("cannot read the libraries of %s: %w", name, err)
			}
			for _, library := range needed {
				if err := t.library(library, known); err != nil {
					return fmt.Errorf("%w, which %s needs", err, name)
				}
			}
		}
	}
	return nil
}

// library adds one library, and what its link names.
func (t *Tree) library(name string, known map[string]string) error {
	file, ok := known[name]
	if !ok && t.hasFileNamed(name) { // a program has brought its own
		return nil
	}
	if !ok {
		return fmt.Errorf("cannot find library %s in any package of rootfs/files", name)
	}
	path := file[bytes.Index([]byte(file), []byte("/usr/lib/"))+1:]
	if _, ok := t.files[path]; ok {
		return nil
	}
	if err := t.Copy(path, file); err != nil {
		return err
	}
	if target := t.files[path].Link; target != "" {
		return t.library(filepath.Base(target), known)
	}
	return nil
}

func (t *Tree) hasFileNamed(base string) bool {
	for name := range t.files {
		if filepath.Base(name) == base {
			return true
		}
	}
	return false
}

// needed returns the libraries that a dynamic ELF file names, nothing for other files.
func needed(f File) ([]string, error) {
	if f.From == "" || f.Link != "" || !f.Mode.IsRegular() {
		return nil, nil
	}
	from, err := os.Open(f.From)
	if err != nil {
		return nil, err
	}
	defer from.Close()
	magic := make([]byte, 4)
	if _, err := io.ReadFull(from, magic); err != nil || string(magic) != elf.ELFMAG {
		return nil, nil
	}
	program, err := elf.NewFile(from)
	if err != nil {
		return nil, err
	}
	return program.ImportedLibraries()
}
