package main

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// input is the hash of all that an image is made of, this program included.
func (b *builder) input(s *base) (string, error) {
	sum := sha256.New()
	fmt.Fprintln(sum, b.version, b.arch, b.flavor, b.dev, b.updates.url, s.packages, b.extensions, os.Getenv(sourceDateVariable))
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	files := []string{self, b.binary("corebox"), b.binary("init"), "rootfs", b.lockFile(b.arch), zfsScript}
	if b.extra != "" {
		files = append(files, b.extra+"/") // it may be a link
	}
	if b.over != "" {
		files = append(files, b.over)
	}
	if b.updates.root != "" {
		files = append(files, b.updates.root)
	}
	if b.slotB != "" {
		files = append(files, filepath.Join(b.slotB, "slot"))
	}
	for _, file := range files {
		if err := hashAll(sum, file); err != nil {
			return "", err
		}
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

// hashAll adds the names, modes and contents of a file or of all in a folder.
func hashAll(sum io.Writer, top string) error {
	return filepath.WalkDir(top, func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(top, name)
		if err != nil {
			return err
		}
		fmt.Fprintln(sum, rel, info.Mode())
		if info.Mode()&fs.ModeSymlink != 0 {
			target, err := os.Readlink(name)
			fmt.Fprintln(sum, target)
			return err
		}
		if !info.Mode().IsRegular() {
			return nil
		}
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		_, err = io.Copy(sum, f)
		return err
	})
}

// fresh tells whether the slot, and the disk when one is asked for, were made of this
// input, and nobody has written to the disk since.
func (b *builder) fresh(input string) bool {
	made, err := os.ReadFile(b.made())
	return err == nil && string(made) == input && (b.formats == "" || !newer(b.raw(), b.made()))
}

// made is the file that holds the input of what is there. It is written last.
func (b *builder) made() string { return filepath.Join(b.out, "slot/made") }

func (b *builder) raw() string { return filepath.Join(b.out, "corebox.raw") }

// newer tells whether a file is missing or was changed after another one.
func newer(name, than string) bool {
	a, errA := os.Stat(name)
	b, errB := os.Stat(than)
	return errA != nil || errB != nil || a.ModTime().After(b.ModTime())
}
