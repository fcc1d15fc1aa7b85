// Package volume keeps folders that outlive the containers that use them.
package volume

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	api "github.com/moby/moby/api/types/volume"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/disk/quota"
)

const (
	dataDir    = "_data"
	recordFile = "volume.json"
)

// A Store is the folder of all volumes. Its methods may be called from several goroutines.
type Store struct {
	dir string
	mu  sync.Mutex

	mounting *sync.Map // a *sync.Mutex for each volume: a server that hangs must not block the others
	damaged  *sync.Map // the names of the volumes whose record could once not be read
}

// Open returns the volumes in dir, which it makes when it is missing.
func Open(dir string) (*Store, error) {
	if err := os.MkdirAll(dir, 0o711); err != nil {
		return nil, fmt.Errorf("cannot create the volume directory: %w", err)
	}
	_ = sweep(dir) // Sweep reports it
	s := &Store{dir: dir, mounting: &sync.Map{}, damaged: &sync.Map{}}
	s.adopt()
	return s, nil
}

// adopt makes volumes of the directories NAME/_data that have no record, as after a restore from a backup.
func (s *Store) adopt() {
	entries, _ := os.ReadDir(s.dir) // List reports it
	for _, entry := range entries {
		if _, err := s.read(entry.Name()); !errdefs.IsNotFound(err) {
			continue // without a look at _data, which may be on a server that hangs
		}
		if info, err := os.Stat(s.Path(entry.Name())); err == nil && info.IsDir() {
			_, _ = s.Create(entry.Name(), nil, nil) // its first use tries again, and says why not
		}
	}
}

// Sweep deletes the files of removed volumes that are still there.
func (s *Store) Sweep() error {
	err := sweep(s.dir)
	mayBeMounted, _ := filepath.Glob(filepath.Join(s.dir, detached+"*")) // the first has reported a bad pattern
	for _, path := range mayBeMounted {
		err = errors.Join(err, Discard(path))
	}
	return err
}

// detached begins the name of a removed volume's directory, which may still be mounted.
const detached = ".detached-"

var pattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]+$`) })

// Create makes a volume, or returns the one of that name.
func (s *Store) Create(name string, options, labels map[string]string) (*api.Volume, error) {
	if !pattern().MatchString(name) {
		return nil, errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf("create %s: %q includes invalid characters for a local volume name, only \"[a-zA-Z0-9][a-zA-Z0-9_.-]\" are allowed. If you intended to pass a host directory, use absolute path", name, name))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if found, err := s.find(name); !errdefs.IsNotFound(err) {
		return found, err
	}
	if err := s.checkOptions(options); err != nil {
		return nil, errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf("create %s: %v", name, err))
	}
	v := &api.Volume{Name: name, Driver: "local", Scope: "local", CreatedAt: time.Now().Format(time.RFC3339), Options: options, Labels: labels}
	if err := s.store(*v); err != nil {
		return nil, fmt.Errorf("cannot create the volume %s: %w", name, err)
	}
	return s.find(name)
}

// Path returns where the files of a volume are, whether it is there or not.
func (s *Store) Path(name string) string { return filepath.Join(s.dir, name, dataDir) }

// incoming begins the name of a folder that becomes a volume.
const incoming = ".new-"

// Tidy removes what came from elsewhere and did not become a volume before the engine ended.
func (s *Store) Tidy() error {
	s.mu.Lock() // Create makes such a directory too
	defer s.mu.Unlock()
	unfinished, err := filepath.Glob(filepath.Join(s.dir, incoming+"*"))
	for _, path := range unfinished {
		err = errors.Join(err, os.RemoveAll(path))
	}
	if err != nil {
		return fmt.Errorf("cannot remove the volume of an incomplete migration: %w", err)
	}
	return nil
}

// Incoming makes a folder for a volume that comes from elsewhere. Arrive makes a volume of it;
// otherwise the caller removes it, or Tidy does.
func (s *Store) Incoming(v api.Volume) (dir string, err error) {
	if !pattern().MatchString(v.Name) {
		return "", errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf("invalid volume name %q", v.Name))
	}
	if dir, err = os.MkdirTemp(s.dir, incoming); err != nil {
		return "", err
	}
	return dir, furnish(dir, record{Volume: v})
}

// Data returns where the content of an incoming volume is.
func Data(dir string) string { return filepath.Join(dir, dataDir) }

// Arrive makes a volume of an incoming folder, unless it has done so already. There must be no
// other of its name.
func (s *Store) Arrive(dir, name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		_, err := s.find(name)
		return err
	}
	err := unix.Renameat2(unix.AT_FDCWD, dir, unix.AT_FDCWD, filepath.Join(s.dir, name), unix.RENAME_NOREPLACE)
	if errors.Is(err, unix.EEXIST) {
		return errdefs.ErrConflict.WithMessage("volume " + name + " already exists")
	}
	if err != nil {
		return fmt.Errorf("cannot create the volume %s: %w", name, err)
	}
	return atomicfile.SyncDir(s.dir)
}

// Find returns a volume.
func (s *Store) Find(name string) (*api.Volume, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.find(name)
}

func (s *Store) find(name string) (*api.Volume, error) {
	r, err := s.read(name)
	if err != nil {
		return nil, err
	}
	return &r.Volume, nil
}

// List returns all volumes, sorted by name. One whose record is damaged has no labels or options.
func (s *Store) List() ([]api.Volume, error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, err
	}
	list := []api.Volume{}
	for _, entry := range entries {
		v, err := s.Find(entry.Name())
		if errdefs.IsNotFound(err) {
			continue
		}
		if err != nil {
			v = &api.Volume{Name: entry.Name(), Driver: "local", Scope: "local", Mountpoint: s.Path(entry.Name())}
		}
		list = append(list, *v)
	}
	return list, nil
}

// Remove removes a volume and what is in it. The caller knows that no container needs it.
func (s *Store) Remove(name string) error {
	files, err := s.Detach(name)
	if err != nil {
		return err
	}
	return Discard(files)
}

// Detach is the quick part of Remove. The volume is gone when it returns, and the caller passes
// the directory files to Discard, or else Sweep does.
func (s *Store) Detach(name string) (files string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v, err := s.read(name)
	if errdefs.IsNotFound(err) { // a damaged one can be removed
		return "", err
	}
	if v.Options["size"] != "" {
		_ = quota.Release(project(name), s.dir) // a limit without files does no harm
	}
	files = filepath.Join(s.dir, detached+rand.Text())
	if err := os.Rename(filepath.Join(s.dir, name), files); err != nil {
		return "", fmt.Errorf("cannot remove the volume %s: %w", name, err)
	}
	s.mounting.Delete(name)
	return files, nil
}

// Discard deletes what Detach has left. It may wait long for the server or disk of a mounted volume.
func Discard(files string) error {
	if err := unmount(Data(files)); err != nil {
		return fmt.Errorf("cannot unmount a removed volume: %w", err)
	}
	if err := removeTree(files); err != nil {
		return fmt.Errorf("cannot delete the files of a removed volume: %w", err)
	}
	return nil
}

// unmount removes ALL mounts at path: the files of one that stayed would be deleted with the volume.
// If path is a symbolic link, its target is not the volume's to unmount.
func unmount(path string) error {
	for {
		// Otherwise the mounts below a bound directory would go there too. It fails if path is no mount.
		_ = unix.MountSetattr(unix.AT_FDCWD, path, unix.AT_RECURSIVE|unix.AT_SYMLINK_NOFOLLOW, &unix.MountAttr{Propagation: unix.MS_PRIVATE})
		err := unix.Unmount(path, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
		if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOENT) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func (s *Store) mountLock(name string) *sync.Mutex {
	lock, _ := s.mounting.LoadOrStore(name, &sync.Mutex{})
	return lock.(*sync.Mutex)
}

// Mount makes a volume ready to be used and returns its folder: one with the option device is
// a file system of its own, such as NFS or a tmpfs.
// shared says that another container has it now: both get the same file system.
func (s *Store) Mount(name string, shared bool) (string, error) {
	v, err := s.Find(name)
	if err != nil {
		return "", err
	}
	if !hasDevice(v) {
		return v.Mountpoint, nil
	}
	lock := s.mountLock(name)
	lock.Lock()
	defer lock.Unlock()
	var info unix.Statx_t
	if shared && unix.Statx(unix.AT_FDCWD, v.Mountpoint, 0, 0, &info) == nil && info.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 {
		return v.Mountpoint, nil
	}
	if err := unmount(v.Mountpoint); err != nil { // what an earlier use left
		return "", err
	}
	if err := mountDevice(v.Options, v.Mountpoint); err != nil {
		return "", fmt.Errorf("error while mounting volume '%s': failed to mount local volume: %w", v.Mountpoint, err)
	}
	return v.Mountpoint, nil
}

func hasDevice(v *api.Volume) bool { return v.Options["device"] != "" || v.Options["type"] != "" }

// Unmount undoes Mount, unless inUse is true by then. It may wait long for a server or a disk.
func (s *Store) Unmount(name string, inUse func() bool) error {
	v, err := s.Find(name)
	if err != nil || !hasDevice(v) {
		return err
	}
	lock := s.mountLock(name)
	lock.Lock()
	defer lock.Unlock()
	if inUse() {
		return nil
	}
	return unmount(v.Mountpoint)
}
