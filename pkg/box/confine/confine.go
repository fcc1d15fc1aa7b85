// Package confine has the nftables rules that keep containers from opening connections. boxd writes them BEFORE it starts
// a container, and starts none if it cannot.
//
// A Filter confines all containers of a rehearsal, in the table corebox-rehearsal. noded writes that again when another
// program has changed it, or when the cluster has other nodes. Limits confine single applications, and keep containers
// from the metadata service and from the ports of sites, in the table corebox-egress.
package confine

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/ruleset"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
)

// Group is the interface group of the bridges that lead only to the node's containers.
const Group = 0x72656873

// cgroupFile names the cgroup of the containers, once boxd has started one. Each writer of the table locks it.
const cgroupFile = "/run/corebox/rehearsal.cgroup"

// A Filter remembers what it has written last.
type Filter struct {
	Root string

	content string
	seal    ruleset.Seal
}

// Cover is Keep, after it has added a cgroup whose sockets in the host's network namespace are confined too.
func (f *Filter) Cover(cgroup string) error {
	dir, err := cgroupDir(cgroup)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("cannot create the cgroup of the rehearsal: %w", err)
	}
	return f.update(cgroup)
}

// Keep makes the kernel match the node's mark. Without the mark it removes the table.
func (f *Filter) Keep() error { return f.update("") }

func (f *Filter) update(cgroup string) error {
	file, err := lock(filepath.Join(f.Root, cgroupFile))
	if err != nil {
		return fmt.Errorf("cannot lock the rehearsal's packet filter: %w", err)
	}
	defer func() { _ = file.Close() }() // the write reports its error
	cgroup, err = exchange(file, cgroup)
	if err != nil {
		return fmt.Errorf("cannot note the cgroup of the rehearsal: %w", err)
	}
	t := table{isOn: rehearsal.IsOn(f.Root), peers: rehearsal.Read(f.Root).Peers}
	t.cgroup, err = Identify(cgroup)
	if err != nil {
		return err
	}
	content := fmt.Sprint(t.isOn, t.peers, t.cgroup)
	if content == f.content && f.seal.Check() == nil {
		return nil
	}
	seal, err := t.commit()
	if err != nil {
		return fmt.Errorf("cannot write the rehearsal's nftables rules: %w", err)
	}
	f.content, f.seal = content, seal
	return nil
}

func lock(name string) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(file.Fd()), unix.LOCK_EX); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// exchange stores a cgroup in a file, or returns the stored one for "".
func exchange(file *os.File, cgroup string) (string, error) {
	if cgroup == "" {
		stored, err := io.ReadAll(file)
		return string(stored), err
	}
	if _, err := file.WriteString(cgroup); err != nil {
		return "", err
	}
	return cgroup, file.Truncate(int64(len(cgroup)))
}

// A Cgroup is how nftables knows a cgroup. The zero value stands for none.
type Cgroup struct {
	inode uint64
	level uint32 // of the hierarchy, whose root has 0
}

// Identify returns the zero value for a cgroup that is gone, and so has no processes.
func Identify(cgroup string) (Cgroup, error) {
	if cgroup == "" {
		return Cgroup{}, nil
	}
	dir, err := cgroupDir(cgroup)
	if err != nil {
		return Cgroup{}, err
	}
	var info unix.Stat_t
	err = unix.Stat(dir, &info)
	if errors.Is(err, fs.ErrNotExist) {
		return Cgroup{}, nil
	}
	if err != nil {
		return Cgroup{}, fmt.Errorf("cannot find the cgroup %s: %w", cgroup, err)
	}
	return Cgroup{inode: info.Ino, level: uint32(strings.Count(filepath.Join("/", cgroup), "/"))}, nil
}

func cgroupDir(cgroup string) (string, error) {
	for _, mountPoint := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		var info unix.Statfs_t
		if unix.Statfs(mountPoint, &info) == nil && info.Type == unix.CGROUP2_SUPER_MAGIC {
			return filepath.Join(mountPoint, cgroup), nil
		}
	}
	return "", errors.New("filtering a container's connections needs cgroup v2, which is not mounted")
}
