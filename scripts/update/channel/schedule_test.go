package channel

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A held request waits at a host's gate. Those are the writes that others can see, and the reads of the lock.
type held struct {
	isWrite  bool
	manifest string    // the digest of one that it writes
	verdict  chan bool // true passes it on
	done     chan struct{}
}

// gate is a proxy that lets the schedule choose the order of two hosts' writes.
func gate(server *url.URL, arrivals chan<- *held) http.Handler {
	proxy := httputil.NewSingleHostReverseProxy(server)
	proxy.ErrorLog = log.New(io.Discard, "", 0) // of the requests of killed commands
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isWrite := r.Method != http.MethodGet && r.Method != http.MethodHead
		if isHeld := isWrite || strings.HasSuffix(r.URL.Path, ".lock"); !isHeld || strings.Contains(r.URL.Path, "/blobs/") {
			proxy.ServeHTTP(w, r)
			return
		}
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		h := &held{isWrite: isWrite, verdict: make(chan bool, 1), done: make(chan struct{})}
		defer close(h.done)
		if r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, "/manifests/repository") {
			h.manifest = "sha256:" + hashOf(body)
		}
		select {
		case arrivals <- h:
		case <-r.Context().Done():
			return
		}
		select {
		case passes := <-h.verdict:
			if passes {
				proxy.ServeHTTP(w, r)
			}
		case <-r.Context().Done():
		}
	})
}

// A process is one command on its way.
type process struct {
	cmd      *exec.Cmd
	arrivals <-chan *held
	exited   chan struct{}
	output   string // these two once it has exited
	err      error

	next          *held // nil once it has exited
	writes, polls int   // polls are its reads of the lock since anybody wrote
}

// start kills a job that begins to wait for its URL, which it would do for minutes.
func start(cmd *exec.Cmd, arrivals <-chan *held) (*process, error) {
	p := &process{cmd: cmd, arrivals: arrivals, exited: make(chan struct{})}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	cmd.Stderr, cmd.SysProcAttr = cmd.Stdout, &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		defer close(p.exited)
		waits := regexp.MustCompile(`^waiting for \S+://`)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			p.output += lines.Text() + "\n"
			if waits.MatchString(lines.Text()) {
				_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // it may be exiting
			}
		}
		p.err = cmd.Wait()
	}()
	return p, nil
}

func (p *process) kill() {
	select {
	case <-p.exited:
	default:
		_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL) // it may be exiting
		<-p.exited
	}
	if p.next != nil {
		p.next.verdict <- false
		p.next = nil
	}
}

// advance returns when the process has a request at its gate, or has exited.
func (p *process) advance() error {
	p.next = nil
	select {
	case p.next = <-p.arrivals:
	case <-p.exited:
	case <-time.After(10 * time.Minute):
		p.kill()
		return errors.New("a command hangs: " + p.output)
	}
	return nil
}

// isWaiting holds for one that has found the lock taken, and looks at it again and again.
func (p *process) isWaiting() bool { return p.polls >= 2 && !p.next.isWrite }

// interleave passes on one request at a time, and calls written after each write. It kills the first
// process before its write number killAt, unless that is 0.
func (s store) interleave(processes []*process, random *rand.Rand, killAt int, written func(*held) error) error {
	for _, p := range processes {
		if err := p.advance(); err != nil {
			return err
		}
	}
	var last *process
	for {
		live := slices.DeleteFunc(slices.Clone(processes), func(p *process) bool { return p.next == nil })
		if len(live) == 0 {
			return nil
		}
		active := slices.DeleteFunc(slices.Clone(live), (*process).isWaiting)
		if len(active) == 0 { // so nobody holds the lock
			if err := s.unlock(); err != nil {
				return err
			}
			active = live
		}
		// Runs of requests reach the orders in which one command is far ahead.
		p := active[random.IntN(len(active))]
		if slices.Contains(active, last) && random.IntN(3) > 0 {
			p = last
		}
		last = p
		if p == processes[0] && p.next.isWrite && p.writes+1 == killAt {
			p.kill()
			continue
		}
		if err := pass(p, processes, written); err != nil {
			return err
		}
	}
}

func pass(p *process, all []*process, written func(*held) error) error {
	h := p.next
	p.next = nil
	h.verdict <- true
	<-h.done
	p.polls++
	if h.isWrite {
		p.writes++
		for _, other := range all {
			other.polls = 0
		}
		if err := written(h); err != nil {
			return err
		}
	}
	return p.advance()
}

// watchWrites returns a file with an event for each write to a directory, all of which end in a rename out of its top.
func watchWrites(dir string) (*os.File, error) {
	fd, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err != nil {
		return nil, err
	}
	events := os.NewFile(uintptr(fd), dir)
	if _, err := unix.InotifyAddWatch(fd, dir, unix.IN_MOVED_FROM|unix.IN_CREATE); err != nil {
		return nil, errors.Join(err, events.Close())
	}
	return events, nil
}

// killAfter kills a process soon after a number of writes, unless it exits first. It closes events.
func killAfter(p *process, events *os.File, writes int) {
	go func() {
		<-p.exited
		_ = events.Close() // which ends the read
	}()
	// Each write is two events, of a header and the padded name ".incoming".
	const eventSize = unix.SizeofInotifyEvent + 16
	if _, err := io.ReadFull(events, make([]byte, (2*writes-1)*eventSize)); err == nil {
		p.kill()
	}
}
