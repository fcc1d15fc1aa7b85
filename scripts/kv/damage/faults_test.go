//go:build full

package damage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"
)

const pageSize = 4096

// mangle damages a file at a fraction of the part that is in use.
func (w *world) mangle(path, kind, fraction string) {
	data, err := os.ReadFile(path)
	used := len(bytes.TrimRight(data, "\x00"))
	if errors.Is(err, os.ErrNotExist) || used == 0 {
		return
	}
	at := int64(w.choose(used, fraction))
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if errors.Is(err, os.ErrNotExist) {
		return
	}
	require.NoError(w.t, err)
	first := at / pageSize * pageSize
	page := data[first:min(first+pageSize, int64(len(data)))]
	switch kind {
	case "flip":
		_, err = file.WriteAt([]byte{data[at] ^ 1<<(at%8)}, at)
	case "zero":
		_, err = file.WriteAt(make([]byte, len(page)), first)
	case "truncate":
		err = file.Truncate(at)
	}
	require.NoError(w.t, errors.Join(err, file.Close()))
	if now, _ := os.ReadFile(path); int64(len(now)) <= at || !bytes.HasPrefix(now[first:], page) {
		w.faults[w.placeOf(path)+" "+kind]++
	}
}

func (w *world) choose(count int, fraction string) int {
	f, err := strconv.ParseFloat(fraction, 64)
	require.NoError(w.t, err)
	return min(int(f*float64(count)), count-1)
}

// failReads returns the start of a command line that makes some reads of a file fail with EIO. The
// tracer is no parent, so signals reach the program itself.
func (w *world) failReads(path, when string) []string {
	return []string{
		"strace", "--daemonize", "--follow-forks", "--quiet=all", "--output=" + w.trace(w.placeOf(path)), "--output-append-mode", "--failed-only", "--signal=none",
		"--trace-path=" + path, "--trace=read,pread64", "--inject=read,pread64:error=EIO:when=" + when,
	}
}

// hurtFile notes a fault, which is FILE KIND FRACTION, and returns the path. It returns "" while
// another member is hurt, or if the store would need an operator to get a quorum again.
func (w *world) hurtFile(m *member, fault []string) string {
	if w.hurt != nil && w.hurt != m || w.mayBeOnlyVoter() && fault[0] != "db" {
		w.Skipped()
		return ""
	}
	w.hurt = m
	switch fault[0] {
	case "db":
		w.harm.pages++
		w.harm.transient = w.harm.transient || fault[1] == "unreadable"
		w.harm.wide = w.harm.wide || fault[1] == "truncate" || fault[1] == "unreadable"
		return filepath.Join(m.data, "db")
	case "manifest":
		w.harm.redundancy = true
		return filepath.Join(m.data, "db.manifest")
	}
	w.harm.redundancy = true
	if fault[0] == "end" {
		return filepath.Join(m.data, "log", "end")
	}
	segments, _ := filepath.Glob(filepath.Join(m.data, "log", "log-*"))
	if len(segments) == 0 {
		return ""
	}
	return segments[len(segments)-1]
}

// damage hurts a member that runs.
func (w *world) damage(m *member, fault []string) error {
	path := w.hurtFile(m, fault)
	if path == "" {
		return nil
	}
	if fault[1] != "unreadable" {
		w.mangle(path, fault[1], fault[2])
		return nil
	}
	defer w.failReadsOf(m, path)() // for the time of one request
	return w.maintain(m, []string{"backup", "defrag", "compact"}[w.choose(3, fault[2])])
}

// failReadsOf makes a running member's reads of a file fail, until undo is called.
func (w *world) failReadsOf(m *member, path string) (undo func()) {
	args := append(w.failReads(path, "1+")[2:], fmt.Sprint("--attach=", m.process.Process.Pid))
	tracer := exec.Command("strace", args...)
	require.NoError(w.t, tracer.Start())
	eventually(func() bool {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", m.process.Process.Pid))
		return !slices.ContainsFunc(threads, func(status string) bool { return count(status, "TracerPid:\t0\n") > 0 })
	})
	return func() {
		_ = tracer.Process.Signal(syscall.SIGTERM) // it ends with the member, too
		_ = tracer.Wait()
	}
}

// restart ends a member, may hurt it, and starts it again.
func (w *world) restart(m *member, how string, fault []string) error {
	before, wasHurt := w.snapshots(), w.hurt != nil
	if !m.end(map[string]syscall.Signal{"kill": syscall.SIGKILL, "stop": syscall.SIGTERM}[how]) {
		return violated("a member hangs", "it does not stop")
	}
	var below []string
	if len(fault) > 0 {
		switch path := w.hurtFile(m, fault); {
		case path == "":
		case fault[1] == "unreadable" && fault[0] == "db":
			below = w.failReads(path, fmt.Sprint(1+w.choose(6, fault[2])))
		case fault[1] == "unreadable": // the other files take one read, unless that fails
			below = w.failReads(path, fmt.Sprint("1..", 1+w.choose(6, fault[2])))
		default:
			w.mangle(path, fault[1], fault[2])
		}
	}
	w.launch(m, below...)
	if err := w.awaitStart(m); err != nil {
		return err
	}
	if err := w.export(m); err != nil {
		return err
	}
	if wasHurt || w.hurt != nil || len(w.spoiled) > 0 {
		return nil
	}
	return w.checkContinued(before)
}

// crash kills a member in the midst of writes, some of which its database has.
func (w *world) crash(m *member, first int) error {
	for key := range 4 {
		if err := w.put(m, first+key, 600); err != nil {
			return err
		}
	}
	if err := w.maintain(m, "hash"); err != nil {
		return err
	}
	if err := w.put(m, first, 600); err != nil {
		return err
	}
	return w.restart(m, "kill", nil)
}

// awaitStart accepts a refusal only from the only member, and only if more than its database is hurt.
func (w *world) awaitStart(m *member) error {
	serves := eventually(func() bool {
		_, err := m.call("kv/range", object{"key": []byte("none")})
		return err == nil || !m.runs()
	})
	refusal := m.lastLines(1)
	switch {
	case !serves:
		return violated("a member hangs", "it does not start: %s", refusal)
	case m.runs():
		return nil
	case w.hasLostItsNewCopy(m):
		w.launch(m)
		return w.awaitStart(m)
	case len(w.members) == 1 && w.harm.redundancy:
		w.Refused()
		return w.rescue(m)
	}
	if err := w.revive(m); err != nil {
		w.t.Log(err)
	}
	return violated("a member does not start", "%s", refusal)
}

// hasLostItsNewCopy reports whether a member has ended with a read error that was not its first. strace
// counts the reads of each thread, so it may also fail the database that replaces the damaged one. The
// member may give up on such a disk, but it must start when its service manager tries again.
func (w *world) hasLostItsNewCopy(m *member) bool {
	isRepeated := w.failedReads("db") > m.failedReads+1
	return len(w.members) > 1 && isRepeated && strings.Contains(m.lastLines(1), "input/output error")
}

// revive does by hand what a member should not need, so that a run can go on after a violation.
func (w *world) revive(m *member) error {
	m.end(syscall.SIGKILL)
	require.NoError(w.t, errors.Join(os.RemoveAll(m.data), os.RemoveAll(m.log)))
	w.hurt, w.harm = nil, harm{}
	if len(w.members) > 1 {
		defer func(was bool) { m.isFounder = was }(m.isFounder)
		m.isFounder = false
		eventually(func() bool { // the others may not have noticed its end yet
			if !m.runs() {
				w.launch(m)
			}
			return m.isHealthy()
		})
		return w.awaitHealth()
	}
	w.clearTarget()
	w.model.restart(nil)
	w.launch(m)
	err := w.awaitHealth()
	for key := 0; key < keyCount && err == nil; key += fillCount {
		err = w.tryFill(m, key, 2000)
	}
	return err
}

// awaitHealth waits until all members are healthy, and as many vote as should.
func (w *world) awaitHealth() error {
	for _, m := range w.members {
		isReady := func() bool {
			_, err := m.fetch(http.MethodGet, "/readyz", nil)
			_, voters := m.seats()
			return err == nil && m.isHealthy() && (w.size < 3 || voters == 3)
		}
		if !eventually(func() bool { return !m.runs() || isReady() }) {
			text, err := m.fetch(http.MethodGet, "/health", nil)
			return violated("a member does not recover", "member %d: %s %v", m.number, text, err)
		}
	}
	return nil
}

// heal makes the hurt member meet all its damage. One of three must then recover by itself.
func (w *world) heal() error {
	m := w.hurt
	if m == nil {
		return nil
	}
	if len(w.members) == 1 {
		if err := w.verify(); err != nil {
			return err
		}
		if err := w.export(m); err != nil || !m.runs() {
			return err
		}
		return w.rescue(m)
	}
	if err := w.restart(m, "kill", nil); err != nil {
		return err
	}
	if err := w.awaitHealth(); err != nil {
		return err
	}
	w.hurt, w.harm = nil, harm{}
	for _, m := range w.members {
		var content map[string]string
		var err error
		if !eventually(func() bool { content, err = m.content(); return err == nil && w.ask(m, "defrag").ok }) {
			return violated("a member does not recover", "member %d: %v", m.number, err)
		}
		if err := w.checkAll(content, 0, nil); err != nil {
			return wrong(err)
		}
	}
	return nil
}

// rescue follows the manual for the only member, and goes on with what that saves.
func (w *world) rescue(m *member) error {
	m.end(syscall.SIGKILL)
	moved := filepath.Join(m.disk, "moved")
	require.NoError(w.t, errors.Join(os.RemoveAll(moved), os.Rename(m.data, moved)))
	require.NoError(w.t, syscall.Mount(moved, moved, "", syscall.MS_BIND, ""))
	require.NoError(w.t, syscall.Mount("", moved, "", syscall.MS_REMOUNT|syscall.MS_BIND|syscall.MS_RDONLY, "")) // as a failing disk often is
	got := w.kvctl(nil, "snapshot", "restore", moved+"/db", "--skip-hash-check", "--accept-damage", "--data-dir", m.data, "--name", "m0", "--initial-advertise-peer-urls", m.peer)
	require.NoError(w.t, syscall.Unmount(moved, 0))
	if !got.ok {
		isHopeless := w.harm.wide && w.harm.redundancy
		if err := w.revive(m); err != nil || isHopeless {
			return err
		}
		return violated("intact keys are not saved", "%.300s", got.errors)
	}
	w.clearTarget()
	w.launch(m)
	if err := w.awaitHealth(); err != nil {
		return err
	}
	content, err := m.content()
	if err != nil {
		return violated("intact keys are not saved", "%v", err)
	}
	_, lost := parseExport(got)
	err = w.checkSaved(content, lost)
	isExcused := w.harm.redundancy && strings.Contains(got.errors, "warning: ")
	if err == nil && !w.harm.redundancy && strings.Contains(got.errors, "writes may be lost") {
		err = errors.New("it has not used the log")
	}
	w.model.restart(content)
	w.hurt, w.harm = nil, harm{}
	if err != nil && !isExcused {
		return violated("intact keys are not saved", "%v; the restore says %.300q", err, got.errors)
	}
	return nil
}

// ballast leaves so many bytes of a disk free, until undo is called. It can be repeated.
func (w *world) ballast(disk string, leave int64) (undo func()) {
	path := filepath.Join(disk, "ballast")
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	require.NoError(w.t, err)
	end, err := file.Seek(0, io.SeekEnd)
	require.NoError(w.t, err)
	eventually(func() bool { // a member may be writing too
		var space syscall.Statfs_t
		require.NoError(w.t, syscall.Statfs(disk, &space))
		size := int64(space.Bavail)*space.Bsize - leave
		return size <= 0 || syscall.Fallocate(int(file.Fd()), 0, end, size) == nil
	})
	require.NoError(w.t, file.Close())
	return func() { require.NoError(w.t, os.Remove(path)) }
}

// full has another program fill a member's disk in the midst of writes, which make a file grow.
func (w *world) full(m *member, file string) error {
	if w.hurt != nil {
		w.Skipped()
		return nil
	}
	if err := w.fill(m, 0, 6000); err != nil {
		return err
	}
	undo := w.ballast(m.disk, 0)
	writer := w.members[(m.number+1)%len(w.members)]
	write, rounds := func(round int) error { return w.tryFill(writer, round*fillCount, 6000) }, 10
	if file == "log" { // its current segment and the next one have their space already
		write, rounds = func(int) error { return writer.growLog() }, 50
	}
	for round := range rounds {
		w.ballast(m.disk, 0) // it also takes what the member gives back
		if write(round) != nil {
			break
		}
	}
	eventually(func() bool {
		return !m.runs() || strings.Contains(w.ask(m, "endpoint", "status", "-w", "json").out, "errors")
	})
	stale := allKeys()
	stale["serializable"] = true
	_, unread := m.call("kv/range", stale)
	err := w.list(writer, "v3")
	undo()
	switch {
	case !m.runs() || err != nil:
		return err
	case unread != nil:
		return violated("a full disk stops reads", "%v", unread)
	case !eventually(func() bool { return w.tryPut(m, 0, 500) == nil && m.isHealthy() }):
		return violated("a full disk stops writes for good", "%v", w.tryPut(m, 0, 500))
	}
	return w.awaitHealth()
}

// fullAndDamaged starts one of three members with a damaged database and no space for a new one.
func (w *world) fullAndDamaged(m *member, place string) error {
	if w.hurt != nil {
		w.Skipped()
		return nil
	}
	if err := w.maintain(m, "defrag"); err != nil { // so that nearly every page is in use
		return err
	}
	m.end(syscall.SIGKILL)
	w.mangle(w.hurtFile(m, []string{"db", "zero"}), "zero", place)
	undo := w.ballast(m.disk, 0)
	w.launch(m)
	time.Sleep(4 * time.Second) // ten election timeouts, in which it may raise an alarm
	other := w.members[(m.number+1)%len(w.members)]
	canWrite := eventually(func() bool { return w.tryPut(other, 0, 500) == nil })
	undo()
	if !canWrite {
		return violated("one member stops all writes", "%v", w.tryPut(other, 0, 500))
	}
	if !m.runs() { // it has said why, and its service manager tries again
		w.launch(m)
	}
	return w.awaitHealth()
}
