package netboot

import (
	"slices"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
)

// The list of waiting hosts keeps the latest maxWaiting, each for waitingFor after its last request.
const (
	maxWaiting = 256
	waitingFor = 24 * time.Hour
)

// A waitingList collects sightings in memory, so that a flood of requests is not one of writes.
type waitingList struct {
	saving  sync.Mutex
	mu      sync.Mutex
	hosts   []Host // the latest comes last
	changed bool
}

// add reports whether the host is new to the list.
func (l *waitingList) add(s Sighting, problem string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := len(l.hosts)
	l.hosts = slices.DeleteFunc(l.hosts, func(h Host) bool { return h.ID == s.MAC })
	isNew := len(l.hosts) == before
	l.hosts = append(l.hosts, Host{ID: s.MAC, State: Waiting, Problem: problem, Sighting: s})
	l.hosts = l.hosts[max(0, len(l.hosts)-maxWaiting):]
	l.changed = true
	return isNew
}

// save writes the list if it has changed.
func (l *waitingList) save(d Dir, iface string) error {
	l.saving.Lock()
	defer l.saving.Unlock()
	l.mu.Lock()
	hosts, changed := slices.Clone(l.hosts), l.changed
	l.changed = false
	l.mu.Unlock()
	if !changed {
		return nil
	}
	return jsonfile.Write(d.path(iface+waitingSuffix), hosts, 0o600)
}

// readWaiting takes a file that cannot be read for an empty list: the hosts will ask again.
func (d Dir) readWaiting(iface string) (hosts []Host) {
	if jsonfile.Read(d.path(iface+waitingSuffix), &hosts) != nil {
		return nil
	}
	return hosts
}
