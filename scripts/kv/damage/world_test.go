//go:build full

package damage

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// patience is how long anything may take that has to happen.
const patience = 30 * time.Second

// A world is a store, the target of its backups, and what the store must hold.
type world struct {
	sequence.Outcome
	shape
	t            *testing.T
	dir, program string
	members      []*member
	target       string // a file system of its own
	retention    string
	last         string // the verb of the last step
	faults       tally

	model
	hurt    *member // whose files were damaged; nil if nobody's are
	harm    harm
	spoiled map[string]string // how objects of the backups were damaged, by path
}

// A harm is what was done to the files of the hurt member.
type harm struct {
	pages      int  // of the database that were damaged
	wide       bool // any number of values may be lost
	transient  bool // reads have failed, so the member may be intact again at any time
	redundancy bool // the log or the manifest was damaged
}

type member struct {
	number      int
	disk, data  string // disk is a file system of its own
	url, peer   string
	log         string
	program     string // empty for the one under test
	isFounder   bool   // its settings name no other member
	process     *exec.Cmd
	ended       chan struct{}
	failedReads int // of databases, before the process started
}

func start(s shape, faults tally) sequence.Start {
	return func(t *testing.T) sequence.World {
		w := &world{shape: s, t: t, dir: t.TempDir(), program: filepath.Join(sequence.Build(t), "corebox"), retention: "1h", spoiled: map[string]string{}, faults: faults}
		w.target = w.newDisk("target", "64m")
		for i := range s.size {
			m := &member{number: i, url: fmt.Sprint("http://127.0.0.1:", 2400+i), peer: fmt.Sprint("http://127.0.0.1:", 2500+i)}
			m.disk, m.log = w.newDisk(fmt.Sprint("disk", i), "128m"), filepath.Join(w.dir, fmt.Sprint("log", i))
			m.data = filepath.Join(m.disk, "data")
			w.members = append(w.members, m)
		}
		t.Cleanup(func() {
			for _, m := range w.members {
				m.end(syscall.SIGKILL)
				if t.Failed() {
					t.Logf("the log of member %d ends:\n%s", m.number, m.lastLines(15))
				}
			}
			w.countFaults()
		})
		w.launchAll()
		require.NoError(t, w.awaitHealth())
		for key := 0; key < keyCount; key += fillCount {
			require.NoError(t, w.fill(w.members[0], key, 2000))
		}
		require.NoError(t, w.awaitBackups())
		return w
	}
}

func (w *world) newDisk(name, size string) string {
	dir := filepath.Join(w.dir, name)
	require.NoError(w.t, os.Mkdir(dir, 0o700))
	require.NoError(w.t, syscall.Mount("tmpfs", dir, "tmpfs", 0, "size="+size))
	w.t.Cleanup(func() { require.NoError(w.t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	return dir
}

// launch starts a member, below another program if there is one.
func (w *world) launch(m *member, below ...string) {
	w.run(m, below, append(w.clusterOptions(m), "--name", fmt.Sprint("m", m.number),
		"--backup-url", w.target, "--backup-log-interval", "300ms", "--backup-retention", w.retention)...)
}

func (w *world) run(m *member, below []string, options ...string) {
	args := append(below, cmp.Or(m.program, w.program), "kvd", "--data-dir", m.data, "--listen-client-urls", m.url, "--advertise-client-urls", m.url,
		"--listen-peer-urls", m.peer, "--initial-advertise-peer-urls", m.peer, "--heartbeat-interval", "40", "--election-timeout", "400",
		"--value-cache-bytes", "32768", "--quota-memory-bytes", "16777216") // as in a store that is large for its host
	log, err := os.OpenFile(m.log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	require.NoError(w.t, err)
	process, ended := exec.Command(args[0], append(args[1:], options...)...), make(chan struct{})
	process.Stdout, process.Stderr = log, log
	m.failedReads = w.failedReads("db")
	require.NoError(w.t, errors.Join(process.Start(), log.Close()))
	m.process, m.ended = process, ended
	go func() {
		defer close(ended)
		_ = process.Wait() // its log tells
	}()
}

func (m *member) runs() bool {
	select {
	case <-m.ended:
		return false
	default:
		return m.process != nil
	}
}

// end reports whether the signal has ended the member in time.
func (m *member) end(signal syscall.Signal) bool {
	if !m.runs() {
		return true
	}
	_ = m.process.Process.Signal(signal) // it may have just ended
	select {
	case <-m.ended:
		return true
	case <-time.After(patience):
		return false
	}
}

func (m *member) lastLines(count int) string {
	text, _ := os.ReadFile(m.log)
	if at := bytes.Index(text, []byte("\ngoroutine ")); at >= 0 {
		text = text[:min(len(text), at+600)]
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return strings.Join(lines[max(0, len(lines)-count):], "\n")
}

// An outcome is how a command has ended.
type outcome struct {
	out, errors string
	ok          bool
}

func (w *world) kvctl(below []string, args ...string) outcome {
	ctx, cancel := context.WithTimeout(w.t.Context(), 2*patience)
	defer cancel()
	args = append(append(below, w.program, "kvctl"), args...)
	var out, errs strings.Builder
	command := exec.CommandContext(ctx, args[0], args[1:]...)
	command.Stdout, command.Stderr = &out, &errs
	err := command.Run()
	return outcome{out.String(), errs.String(), err == nil}
}

func (w *world) ask(m *member, args ...string) outcome {
	return w.kvctl(nil, append([]string{"--endpoints", m.url, "--command-timeout", "10s"}, args...)...)
}

// eventually polls a condition.
func eventually(holds func() bool) bool {
	for deadline := time.Now().Add(patience); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

func violated(kind, format string, args ...any) error {
	return sequence.Violated(kind, fmt.Sprintf(format, args...))
}

// Do takes a step, and then looks at every process.
func (w *world) Do(step string) error {
	err := w.step(strings.Fields(step))
	for _, m := range w.members {
		if m.runs() {
			continue
		}
		if w.hasLostItsNewCopy(m) {
			w.launch(m)
			err = cmp.Or(err, w.awaitStart(m))
			continue
		}
		ended := violated("a member ends", "%s", m.lastLines(1))
		if log, _ := os.ReadFile(m.log); bytes.Contains(log, []byte("\ngoroutine ")) {
			ended = violated("a member panics", "%s", m.lastLines(12))
		}
		if err := w.revive(m); err != nil { // for a run that ignores this kind
			w.t.Log(err)
		}
		return ended
	}
	return err
}

// Finish repairs the store, and checks it and its backups.
func (w *world) Finish() error {
	if err := w.Do("heal"); err != nil {
		return err
	}
	return w.Do("verify")
}

func (w *world) step(words []string) error {
	number := func(i int) int {
		n, err := strconv.Atoi(words[i])
		require.NoError(w.t, err)
		return n
	}
	w.last = words[0]
	switch words[0] {
	case "heal":
		if w.hurt == nil {
			w.Skipped()
		}
		return w.heal()
	case "verify":
		return w.verify()
	case "spoil":
		return w.spoil(words[1:])
	case "full-target":
		return w.fullTarget()
	}
	m := w.members[number(1)]
	switch words[0] {
	case "put":
		return w.put(m, number(2), number(3))
	case "fill":
		return w.fill(m, number(2), number(3))
	case "delete":
		return w.remove(m, number(2))
	case "swap":
		return w.swap(m, number(2))
	case "sweep":
		return w.sweep(m, words[2])
	case "get":
		return w.get(m, number(2))
	case "list":
		return w.list(m, words[2])
	case "export":
		return w.export(m)
	case "watch":
		return w.watch(m)
	case "compact", "defrag", "hash", "backup":
		return w.maintain(m, words[0])
	case "restart":
		return w.restart(m, words[2], words[3:])
	case "crash":
		return w.crash(m, number(2))
	case "damage":
		return w.damage(m, words[2:])
	case "full-and-damaged":
		return w.fullAndDamaged(m, words[2])
	case "rot":
		return w.repairs(true, func() error { return w.rot(m, number(2), number(3), words[4]) })
	case "tight":
		return w.repairs(words[3] == "db", func() error { return w.tight(m, number(2), words[3]) })
	case "hiccup":
		return w.repairs(true, func() error { return w.hiccup(m, words[2]) })
	case "replace":
		return w.replaceDisk(m)
	case "switch":
		return w.switchRelease(m)
	case "full":
		return w.full(m, words[2])
	}
	return fmt.Errorf("unknown step %q", words)
}
