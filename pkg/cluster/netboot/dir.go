package netboot

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// A Dir holds the approvals. Servers and the operator's commands share it, so hosts can be
// approved before a server starts, and a restarted server knows which are installed.
type Dir string

// The files of a Dir. Each host has the first two, and each interface the third.
const (
	recordSuffix  = ".host"
	configSuffix  = ".config"
	waitingSuffix = ".waiting"
	changeLock    = "change.lock"
	servingLock   = "serving.lock"
)

var errNotApproved = errors.New("it has no approval")

func (d Dir) path(name string) string { return filepath.Join(string(d), name) }

func (d Dir) hostPath(id ID, suffix string) string { return d.path(string(id) + suffix) }

// lock takes a lock of flock(2), which closing the file releases.
func (d Dir) lock(name string, how int) (*os.File, error) {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(d.path(name), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), how); err != nil {
		_ = f.Close() // nothing was written
		return nil, fmt.Errorf("cannot lock %s: %w", f.Name(), err)
	}
	return f, nil
}

func (d Dir) locked(work func() error) error {
	lock, err := d.lock(changeLock, unix.LOCK_EX)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // nothing was written
	return work()
}

// MarkServed makes Served true, until unmark is called or the process exits.
func (d Dir) MarkServed() (unmark func(), err error) {
	lock, err := d.lock(servingLock, unix.LOCK_SH)
	if err != nil {
		return nil, fmt.Errorf("cannot store approvals: %w", err)
	}
	return func() { _ = lock.Close() }, nil // nothing was written
}

// Served reports whether a server uses the directory.
func (d Dir) Served() bool {
	lock, err := d.lock(servingLock, unix.LOCK_EX|unix.LOCK_NB)
	if err == nil {
		_ = lock.Close() // nothing was written
	}
	return errors.Is(err, unix.EWOULDBLOCK)
}

func (d Dir) read(id ID) (r record, err error) {
	path := d.hostPath(id, recordSuffix)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return r, errNotApproved
	}
	if err != nil {
		return r, err
	}
	err = json.Unmarshal(data, &r)
	if err != nil || r.ID != id || r.Secret == "" {
		return record{}, damagedError(id)
	}
	return r, nil
}

type damagedError ID

func (damagedError) Error() string { return "its record is damaged; approve it again, or forget it" }

func (d Dir) write(r record) error {
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return atomicfile.Write(d.hostPath(r.ID, recordSuffix), append(data, '\n'), 0o600)
}

// change edits the current version of a record, unless its approval was replaced or withdrawn.
func (d Dir) change(r record, edit func(*record) error) error {
	return d.locked(func() error {
		current, err := d.read(r.ID)
		if err != nil {
			return err
		}
		if current.Secret != r.Secret {
			return errNotApproved
		}
		if err := edit(&current); err != nil {
			return err
		}
		return d.write(current)
	})
}

// remove returns the host's token, if it has one. The caller holds the lock.
func (d Dir) remove(id ID) (token string, err error) {
	r, err := d.read(id)
	if err != nil && !errors.As(err, new(damagedError)) {
		return "", err
	}
	// The record goes first: after a power cut it must not stand beside another approval's config.
	if err := os.Remove(d.hostPath(id, recordSuffix)); err != nil {
		return "", err
	}
	if err := atomicfile.SyncDir(string(d)); err != nil {
		return "", err
	}
	return r.Token, os.RemoveAll(d.hostPath(id, configSuffix))
}

// Approve replaces what was decided about a host, and lets it install once. config may be empty.
// The caller should revoke oldToken, which is that of an earlier approval, or "".
func (d Dir) Approve(id ID, a Approval, config []byte) (oldToken string, err error) {
	err = d.locked(func() error {
		oldToken, err = d.remove(id)
		if err != nil && !errors.Is(err, errNotApproved) {
			return err
		}
		if err := atomicfile.Write(d.hostPath(id, configSuffix), config, 0o600); err != nil {
			return err
		}
		return d.write(record{Host: Host{ID: id, State: Approved, Approval: a}, Secret: rand.Text()})
	})
	if err != nil {
		return oldToken, fmt.Errorf("cannot approve %s: %w", id, err)
	}
	return oldToken, nil
}

// Forget withdraws an approval. The caller should revoke oldToken, unless that is "".
func (d Dir) Forget(id ID) (oldToken string, err error) {
	err = d.locked(func() error {
		oldToken, err = d.remove(id)
		return err
	})
	if err != nil {
		return oldToken, fmt.Errorf("cannot forget %s: %w", id, err)
	}
	return oldToken, nil
}

// names returns the files with a suffix, without it.
func (d Dir) names(suffix string) (names []string, err error) {
	entries, err := os.ReadDir(string(d))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, entry := range entries {
		name, found := strings.CutSuffix(entry.Name(), suffix)
		if found {
			names = append(names, name)
		}
	}
	return names, nil
}

// records returns all of them. One that cannot be read counts as failed.
func (d Dir) records() (all []record, err error) {
	names, err := d.names(recordSuffix)
	for _, name := range names {
		r, err := d.read(ID(name))
		switch {
		case err == nil:
			all = append(all, r)
		case !errors.Is(err, errNotApproved):
			all = append(all, record{Host: Host{ID: ID(name), State: Failed, Problem: err.Error()}})
		}
	}
	return all, err
}

// List returns the approved and the waiting hosts, sorted by ID.
func (d Dir) List(now time.Time) ([]Host, error) {
	records, err := d.records()
	if err != nil {
		return nil, fmt.Errorf("cannot list the hosts: %w", err)
	}
	hosts := []Host{}
	for _, r := range records {
		r.State = r.stateAt(now)
		hosts = append(hosts, r.Host)
	}
	interfaces, err := d.names(waitingSuffix)
	if err != nil {
		return nil, fmt.Errorf("cannot list the hosts: %w", err)
	}
	for _, name := range interfaces {
		for _, w := range d.readWaiting(name) {
			listed := slices.ContainsFunc(hosts, func(h Host) bool { return h.covers(w.Sighting) })
			if !listed && now.Sub(w.Seen) < waitingFor {
				hosts = append(hosts, w)
			}
		}
	}
	slices.SortFunc(hosts, func(a, b Host) int { return cmp.Compare(a.ID, b.ID) })
	return hosts, nil
}
