package move_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/move"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func TestMain(m *testing.M) { enginetest.Main(m) }

// pair returns the ends of a connection.
func pair(t *testing.T) (a, b net.Conn) {
	t.Helper()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	for i, conn := range []*net.Conn{&a, &b} {
		file := os.NewFile(uintptr(fds[i]), "")
		if *conn, err = net.FileConn(file); err != nil {
			t.Fatal(err)
		}
		file.Close()
	}
	return a, b
}

// A fuse breaks a connection when a number of messages has gone through it.
type fuse struct {
	mu   sync.Mutex
	left int
	cut  func()
}

type fused struct {
	net.Conn
	*fuse
}

func (f fused) Write(p []byte) (int, error) {
	f.mu.Lock()
	if bytes.HasPrefix(p, []byte("{")) {
		f.left--
	}
	broken := f.left == 0
	f.mu.Unlock()
	if broken {
		f.cut()
	}
	return f.Conn.Write(p)
}

// send moves a container and breaks the connection at one message; never, for 0.
func send(t *testing.T, from, to *move.Mover, what string, order move.Order, at int) error {
	t.Helper()
	c, err := from.Engine.Find(what)
	if err != nil {
		t.Fatal(err)
	}
	near, senderEnd := pair(t)
	far, receiverEnd := pair(t)
	f := &fuse{left: at, cut: func() { far.Close(); receiverEnd.Close() }}
	var received sync.WaitGroup
	received.Go(func() { to.Receive(context.Background(), fused{receiverEnd, f}); receiverEnd.Close() })
	received.Go(func() {
		move.Relay(near, fused{far, f}, func(string, int64, int64) {})
		near.Close()
		far.Close()
	})
	err = from.Send(c, order, senderEnd)
	senderEnd.Close()
	received.Wait()
	return err
}

func start(t *testing.T, e *engine.Engine, name string) {
	t.Helper()
	c, err := e.Create(name, container.CreateRequest{
		Config:     &container.Config{Image: "busybox", StopSignal: "KILL", Cmd: []string{"sh", "-c", "test -e /own || { echo mine > /own; echo kept > /data/file; }; sleep 1000"}},
		HostConfig: &container.HostConfig{NetworkMode: "none", Binds: []string{name + "-data:/data"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Start(c); err != nil {
		t.Fatal(err)
	}
	for !strings.HasPrefix(content(e, name), "kept") {
		time.Sleep(10 * time.Millisecond)
	}
}

// content returns what a container's volume holds.
func content(e *engine.Engine, name string) string {
	v, err := e.Volumes.Find(name + "-data")
	if err != nil {
		return err.Error()
	}
	text, err := os.ReadFile(filepath.Join(v.Mountpoint, "file"))
	if err != nil {
		return err.Error()
	}
	return string(text)
}

func runs(t *testing.T, e *engine.Engine, name string) (is, running bool) {
	t.Helper()
	c, err := e.Find("/" + name)
	if err != nil {
		return false, false
	}
	r := c.Record()
	return true, r.Running()
}

// TestCut breaks the connection at each message of a move in turn. There is always one
// container, and the next attempt brings it over whole.
func TestCut(t *testing.T) {
	here, there := &move.Mover{Engine: enginetest.Start(t)}, &move.Mover{Engine: enginetest.Start(t)}
	start(t, here.Engine, "web")
	for at := 1; ; at++ {
		err := send(t, here, there, "web", move.Order{To: "there"}, at)
		isHere, runsHere := runs(t, here.Engine, "web")
		isThere, runsThere := runs(t, there.Engine, "web")
		t.Logf("cut at message %d: here %v, runs %v; there %v, runs %v; %v", at, isHere, runsHere, isThere, runsThere, err)
		switch {
		case runsHere && runsThere || !isHere && !isThere:
			t.Fatal("there must be one container")
		case isThere && !runsThere, isHere && !runsHere && !errors.Is(err, move.ErrBroken):
			t.Fatal("nothing runs, and nobody knows why")
		}
		if err == nil {
			if isHere || !runsThere {
				t.Fatal("it did not go over")
			}
			return
		}
		if isHere {
			if err := send(t, here, there, "web", move.Order{To: "there"}, 0); err != nil {
				t.Fatalf("the second attempt: %v", err)
			}
		}
		if is, _ := runs(t, here.Engine, "web"); is || content(there.Engine, "web") != "kept\n" || content(here.Engine, "web") == "kept\n" {
			t.Fatalf("it did not go over whole: here %v, %q; there %q", is, content(here.Engine, "web"), content(there.Engine, "web"))
		}
		here, there = there, here // the next attempt goes back
		c, err := here.Engine.Find("web")
		if err != nil {
			t.Fatal(err)
		}
		if s, err := here.Engine.Stat(c, "/own"); err != nil || s.Size != 5 {
			t.Fatalf("what the container had changed: %v, %v", s, err)
		}
	}
}

// TestWithoutCriu wants a live move refused before anything happens. scripts/box/same has one
// with criu.
func TestWithoutCriu(t *testing.T) {
	here, there := &move.Mover{Engine: enginetest.Start(t)}, &move.Mover{Engine: enginetest.Start(t)}
	start(t, here.Engine, "web")
	t.Setenv("PATH", "")
	if err := send(t, here, there, "web", move.Order{To: "there", Live: true}, 0); err == nil || !strings.Contains(err.Error(), "there is no criu") {
		t.Errorf("without criu: %v", err)
	}
	if _, running := runs(t, here.Engine, "web"); !running {
		t.Error("it does not run any more")
	}
}
