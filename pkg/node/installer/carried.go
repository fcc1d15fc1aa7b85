package installer

import (
	"bytes"
	"errors"
	"io/fs"

	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// addCarried puts the files of a directory on the new ESP, if it exists.
func (s *Source) addCarried(dir fs.FS) error {
	if _, err := fs.Stat(dir, "."); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	s.showMenu()
	return fs.WalkDir(dir, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := fs.ReadFile(dir, name)
		s.esp = append(s.esp, fat.File{Path: name, Data: data})
		return err
	})
}

// showMenu makes systemd-boot wait at its menu, which has the rescue boot. The web console of a hoster
// connects too late, and is too slow, for a key to be held while the node starts. GRUB's script does the same.
func (s *Source) showMenu() {
	for i, f := range s.esp {
		if f.Path == "loader/loader.conf" {
			s.esp[i].Data = bytes.Replace(f.Data, []byte("timeout 0\n"), []byte("timeout 5\n"), 1)
		}
	}
}

// SeedFile makes Write add a file to the seed on the new disk's ESP.
func (s *Source) SeedFile(name string, data []byte) {
	s.esp = append(s.esp, fat.File{Path: source.SeedDir + "/" + name, Data: data})
}
