//go:build full

package application

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// This file measures work on a node from the host, with no help from the product.

// A cost is that of some work on a node. Memory is the peak of anonymous memory, so it has no page cache.
type cost struct {
	took time.Duration
	// disk is the most bytes that the host's file system has grown by. The repository is on it too.
	disk       int64
	memory     int64    // bytes of the helper and restic together
	nodeMemory int64    // bytes of all the node's processes
	starts     []string // of restic, each with its command and its time
	// scheduled is how long the unit of a scheduled backup has had processes.
	scheduled time.Duration
}

func (c cost) String() string {
	const format = "%v; %d MB of extra disk, with what the repository has gained; %d MiB of memory for the helper and restic, and %d MiB for the node; %d starts of restic %v"
	return fmt.Sprintf(format, c.took, c.disk/1e6, c.memory>>20, c.nodeMemory>>20, len(c.starts), c.starts)
}

// A meter samples ten times a second. That finds each start of restic, whose scrypt alone takes longer.
type meter struct {
	cost
	dir, cgroup string
	began       time.Time
	freeBefore  int64
	restics     map[string]bool // by PID
	// The unit of a scheduled backup was first seen at unitBegan. hasUnitEnded is set once it has run restic, and is gone.
	unitBegan    time.Time
	hasUnitEnded atomic.Bool
}

func measure(l *lab.Lab, n *lab.Node, work func(*meter)) cost {
	unix.Sync() // so that the work does not pay for earlier writes
	m := &meter{dir: n.Dir, restics: map[string]bool{}}
	m.cgroup = regexp.MustCompile(`testbed-\w+`).FindString(l.Read(fmt.Sprintf("/proc/%d/cgroup", n.Pid())))
	m.freeBefore, m.began = m.freeSpace(), time.Now()
	ctx, cancel := context.WithCancel(l.T.Context())
	defer cancel()
	var sampler sync.WaitGroup
	sampler.Go(func() {
		for ticks := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-ticks {
			m.sample()
		}
	})
	work(m)
	m.took = since(m.began)
	cancel()
	sampler.Wait()
	return m.cost
}

func since(began time.Time) time.Duration { return time.Since(began).Round(10 * time.Millisecond) }

func (m *meter) freeSpace() int64 {
	var system unix.Statfs_t
	if unix.Statfs(m.dir, &system) != nil { // the next sample may work
		return m.freeBefore
	}
	return int64(system.Bavail) * system.Bsize
}

var anonymousMemory = regexp.MustCompile(`RssAnon:\s+(\d+) kB`)

func (m *meter) sample() {
	m.disk = max(m.disk, m.freeBefore-m.freeSpace())
	var memory, nodeMemory int64
	hasUnit := false
	processes, _ := os.ReadDir("/proc") // the next sample may work
	for _, process := range processes {
		cgroup := readOf(process, "cgroup")
		if !strings.Contains(cgroup, m.cgroup) {
			continue
		}
		hasUnit = hasUnit || strings.Contains(cgroup, "._all.service")
		found := anonymousMemory.FindStringSubmatch(readOf(process, "status"))
		if found == nil {
			continue
		}
		kibibytes, _ := strconv.ParseInt(found[1], 10, 64) // it has only digits
		nodeMemory += kibibytes << 10
		program, args, _ := strings.Cut(readOf(process, "cmdline"), "\x00")
		isRestic, isHelper := filepath.Base(program) == "restic", strings.HasPrefix(args, "group\x00compose\x00")
		if isRestic || isHelper {
			memory += kibibytes << 10
		}
		savesCluster := isRestic && strings.Contains(readOf(process, "environ"), "/_cluster\x00") // which is no part of a backup of data
		if isRestic && !savesCluster && !m.restics[process.Name()] {
			command, _, _ := strings.Cut(args, "\x00")
			m.restics[process.Name()] = true
			m.starts = append(m.starts, fmt.Sprintf("%s@%.1fs", command, time.Since(m.began).Seconds()))
		}
	}
	m.memory, m.nodeMemory = max(m.memory, memory), max(m.nodeMemory, nodeMemory)
	m.noteUnit(hasUnit)
}

func (m *meter) noteUnit(isThere bool) {
	switch {
	case m.hasUnitEnded.Load():
	case isThere && m.unitBegan.IsZero():
		m.unitBegan = time.Now()
	case isThere, m.unitBegan.IsZero():
	case len(m.starts) == 0: // nothing was due
		m.unitBegan = time.Time{}
	default:
		m.scheduled = since(m.unitBegan)
		m.hasUnitEnded.Store(true)
	}
}

// readOf returns "" for a process that has exited, and for an entry of /proc that is no process.
func readOf(process fs.DirEntry, name string) string {
	text, _ := os.ReadFile(filepath.Join("/proc", process.Name(), name))
	return string(text)
}
