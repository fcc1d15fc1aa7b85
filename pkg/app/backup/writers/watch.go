package writers

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/frozen"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
)

// This file keeps the Log of one directory, or of one file.

const (
	// maxPaths bounds the memory of a Log.
	maxPaths = 2_000_000
	// backlog is how many events may wait while a new directory is marked, or a container is looked up.
	backlog = 1 << 14
)

// A watch has a goroutine for its gate, and two more. One does nothing but identify the writers, because a program such as rm
// opens nothing, and exits within a millisecond. The other does the rest, as steps in the order of the events.
type watch struct {
	path     string
	group    int
	gate     gate
	known    *identities
	classify func(container string) Set
	steps    chan func()
	stop     chan struct{}
	running  sync.WaitGroup

	reading sync.Mutex // for buffer
	buffer  []byte

	// Only steps use the rest.
	dirs    map[handle]string
	log     Log
	failure error // after which the log is incomplete
}

// startWatch takes a path without symbolic links, and a function that says whose a container is. The caller calls close.
func startWatch(path string, classify func(container string) Set) (*watch, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return nil, err
	}
	group, err := openGroup()
	if err != nil {
		return nil, err
	}
	g, err := openGate()
	if err != nil {
		return nil, errors.Join(err, unix.Close(group))
	}
	w := &watch{
		gate: g, known: &identities{byPID: map[int32]sighting{}},
		path: path, group: group, classify: classify, steps: make(chan func(), backlog), stop: make(chan struct{}),
		buffer: make([]byte, 64<<10), dirs: map[handle]string{}, log: Log{},
	}
	w.running.Go(func() { g.admit(w.known) })
	if info.IsDir() {
		w.markTree(path)
	} else {
		w.markDir(filepath.Dir(path))
	}
	if w.failure != nil {
		w.close()
		return nil, w.failure
	}
	w.running.Go(w.readUntilStopped)
	w.running.Go(func() {
		for step := range w.steps {
			step()
		}
	})
	return w, nil
}

func (w *watch) close() {
	close(w.stop)
	_ = w.gate.file.Close() // which lets all pass
	w.running.Wait()
	_ = unix.Close(w.group) // it was only read
}

func (w *watch) markTree(top string) {
	_ = filepath.WalkDir(top, func(name string, entry fs.DirEntry, err error) error { // what has gone needs no mark
		if err == nil && entry.IsDir() {
			w.markDir(name)
		}
		return nil
	})
}

func (w *watch) markDir(name string) {
	dir, err := mark(w.group, w.gate, name)
	switch {
	case err == nil:
		w.dirs[dir] = name
	case !frozen.IsChange(err):
		w.failure = fmt.Errorf("cannot watch %s: %w", name, err)
	}
}

// readUntilStopped has real-time priority, so that it runs BEFORE the writer that has woken it goes on.
func (w *watch) readUntilStopped() {
	defer close(w.steps)
	runtime.LockOSThread() // the thread ends with this goroutine

	priority := unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1, Flags: unix.SCHED_FLAG_RESET_ON_FORK}
	if unix.SchedSetAttr(0, &priority, 0) != nil { // its cgroup may have no time for that
		_ = unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), -20) // without it, more writers are unknown
	}
	for {
		select {
		case <-w.stop:
			return
		default:
		}
		const milliseconds = 200
		_, _ = unix.Poll([]unix.PollFd{{Fd: int32(w.group), Events: unix.POLLIN}}, milliseconds) // the read reports an error
		w.readQueued()
	}
}

// readQueued adds a step for each event that has happened so far.
func (w *watch) readQueued() {
	w.reading.Lock()
	defer w.reading.Unlock()
	for {
		size, err := unix.Read(w.group, w.buffer)
		if errors.Is(err, unix.EAGAIN) {
			return
		}
		var events []event
		if err == nil {
			events, err = parseEvents(w.buffer[:size])
		}
		if err != nil {
			w.steps <- func() { w.failure = err }
			return
		}
		for _, e := range events {
			writer := w.known.of(e.pid)
			w.steps <- func() { w.note(e, writer) }
		}
		if size < len(w.buffer)/2 { // the queue was empty then, and a busy writer must not keep the caller
			return
		}
	}
}

func (w *watch) note(e event, writer identity) {
	path := filepath.Join(w.dirs[e.dir], e.name)
	if w.failure != nil || !spec.IsBelow(w.path, path) {
		return
	}
	if writer.container != "" {
		writer.kind = w.classify(writer.container)
	}
	writes := w.log[path]
	if e.mask&contentEvents != 0 {
		writes.Content |= writer.kind
	}
	if e.mask&entryEvents != 0 {
		writes.Entry |= writer.kind
	}
	if e.mask&unix.FAN_ATTRIB != 0 {
		writes.Attributes |= writer.kind
	}
	w.log[path] = writes
	if len(w.log) > maxPaths {
		w.failure = fmt.Errorf("more than %d files in %s have changed", maxPaths, w.path)
	}
	if e.mask&unix.FAN_ONDIR != 0 && e.mask&arrivalEvents != 0 { // it is new, or all below it has other paths now
		w.markTree(path)
	}
}

// inOrder does a step AFTER those of all events so far, and waits for it.
func (w *watch) inOrder(step func()) {
	w.readQueued()
	done := make(chan struct{})
	w.steps <- func() {
		defer close(done)
		step()
	}
	<-done
}

func (w *watch) reset() { w.inOrder(func() { clear(w.log) }) }

// addTo adds nothing if the log is incomplete.
func (w *watch) addTo(all Log) (err error) {
	w.inOrder(func() {
		err = w.failure
		if err == nil {
			maps.Copy(all, w.log)
		}
	})
	return err
}
