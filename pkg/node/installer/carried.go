package installer

import (
	"errors"
	"io/fs"

	"github.com/corebox-os/corebox/pkg/disk/fat"
)

// addCarried puts the files of a directory on the new ESP, if it exists.
func (s *Source) addCarried(dir fs.FS) error {
	if _, err := fs.Stat(dir, "."); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return fs.WalkDir(dir, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := fs.ReadFile(dir, name)
		s.esp = append(s.esp, fat.File{Path: name, Data: data})
		return err
	})
}
