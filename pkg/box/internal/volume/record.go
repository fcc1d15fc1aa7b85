package volume

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/containerd/errdefs"
	api "github.com/moby/moby/api/types/volume"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
)

// A record is the content of a volume's recordFile.
type record struct {
	api.Volume
	// Adopted says that the directory was there before the volume, as after a restore or a bind mount.
	Adopted bool `json:",omitempty"`
}

// read fails with errdefs.ErrNotFound, or with errdefs.ErrDataLoss if the record is damaged.
func (s *Store) read(name string) (record, error) {
	notFound := errdefs.ErrNotFound.WithMessage("get " + name + ": no such volume")
	if !pattern().MatchString(name) {
		return record{}, notFound
	}
	file := filepath.Join(s.dir, name, recordFile)
	var r record
	err := jsonfile.Read(file, &r)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) {
		return record{}, notFound
	}
	if err == nil && r.Name == "" {
		err = errors.New("its name is missing")
	}
	if err != nil {
		s.damaged.Store(name, true)
		return record{}, errdefs.ErrDataLoss.WithMessage(fmt.Sprintf(
			"cannot read the record of volume %[1]s: %[2]v; to keep its data, delete %[3]s and run 'docker volume create %[1]s' with the options that it had", name, err, file))
	}
	if r.Name != name { // somebody has copied or renamed the directory
		r.Name, r.Adopted = name, true
	}
	r.Mountpoint = s.Path(name)
	return r, nil
}

// store makes a volume. A new directory gets its name only when it is complete, so one without
// a record is never the store's own. The caller holds mu.
func (s *Store) store(v api.Volume) error {
	final := filepath.Join(s.dir, v.Name)
	if _, err := os.Lstat(final); err == nil {
		return furnish(final, record{Volume: v, Adopted: true})
	}
	dir, err := s.Incoming(v)
	if err == nil {
		err = os.Chmod(dir, 0o755)
	}
	if err == nil {
		err = os.Rename(dir, final)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	return atomicfile.SyncDir(s.dir)
}

// furnish gives a volume's directory its data directory, and LAST its record.
func furnish(dir string, r record) error {
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(Data(dir), 0o755); err != nil {
		return err
	}
	if err := limit(r.Name, r.Options, Data(dir)); err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(dir, recordFile), data, 0o600)
}

// Owns reports whether a volume's record says that the store has created its directory.
func (s *Store) Owns(name string) bool {
	r, err := s.read(name)
	return err == nil && !r.Adopted
}

// Warnings describes the records that were found damaged, and still are.
func (s *Store) Warnings() (warnings []string) {
	for name := range s.damaged.Range {
		if _, err := s.read(name.(string)); errdefs.IsDataLoss(err) {
			warnings = append(warnings, err.Error())
		}
	}
	return warnings
}
