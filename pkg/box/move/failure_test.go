package move_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/move"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func movers(t *testing.T) (here, there *move.Mover) {
	return &move.Mover{Engine: enginetest.Start(t)}, &move.Mover{Engine: enginetest.Start(t)}
}

// A tap is the receiver's connection. After it has read a marker, it calls act before each
// further read and write.
type tap struct {
	net.Conn
	marker string
	seen   atomic.Bool
	act    func(written []byte) error
}

func (c *tap) Read(b []byte) (int, error) {
	if c.seen.Load() {
		if err := c.act(nil); err != nil {
			return 0, err
		}
	}
	n, err := c.Conn.Read(b)
	if bytes.Contains(b[:n], []byte(c.marker)) {
		c.seen.Store(true)
	}
	return n, err
}

func (c *tap) Write(b []byte) (int, error) {
	if c.seen.Load() {
		if err := c.act(b); err != nil {
			return 0, err
		}
	}
	return c.Conn.Write(b)
}

// unrelayed drops the messages that are meant for a relay.
type unrelayed struct{ net.Conn }

func (c unrelayed) Write(b []byte) (int, error) {
	if bytes.HasPrefix(b, []byte(`{"Status"`)) {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// sendTapped migrates without a relay. over is closed when Send has returned.
func sendTapped(t *testing.T, from, to *move.Mover, order move.Order, marker string, act func(written []byte, over <-chan struct{}) error) error {
	t.Helper()
	c, err := from.Engine.Find("web")
	must(t, err)
	near, far := pair(t)
	over := make(chan struct{})
	var receiver sync.WaitGroup
	receiver.Go(func() {
		_ = to.Receive(t.Context(), &tap{Conn: far, marker: marker, act: func(b []byte) error { return act(b, over) }})
		_ = far.Close()
	})
	err = from.Send(c, order, unrelayed{near})
	close(over)
	_ = near.Close()
	receiver.Wait()
	return err
}

func TestSilentReceiver(t *testing.T) {
	here, there := movers(t)
	here.Timeout, there.Timeout = 2*time.Second, time.Second
	start(t, here.Engine, "web")
	must(t, os.WriteFile(filepath.Join(here.Engine.Volumes.Path("web-data"), "big"), bytes.Repeat([]byte("x"), 4<<20), 0o600))
	freeze := func(_ []byte, over <-chan struct{}) error { <-over; return io.ErrClosedPipe }
	for _, marker := range []string{"xxxxxxxx", `"Take"`} { // the sender is writing, and waiting
		err := sendTapped(t, here, there, move.Order{To: "there"}, marker, freeze)
		if !errors.Is(err, move.ErrBroken) || !strings.Contains(err.Error(), "no response") {
			t.Errorf("silent after %s: %v", marker, err)
		}
		if _, running := runs(t, here.Engine, "web"); !running {
			t.Fatalf("silent after %s: the container was not restarted", marker)
		}
	}
	// A receiver that is only slow is waited for.
	here.Timeout = 3 * time.Second
	var once sync.Once
	must(t, sendTapped(t, here, there, move.Order{To: "there"}, `"Take"`, func(written []byte, _ <-chan struct{}) error {
		if written == nil {
			once.Do(func() { time.Sleep(here.Timeout + time.Second) })
		}
		return nil
	}))
}

func loseAck(written []byte, _ <-chan struct{}) error {
	if bytes.Contains(written, []byte(`"Ack"`)) {
		return io.ErrClosedPipe
	}
	return nil
}

func TestRetryMakesNoSecondCopy(t *testing.T) {
	here, there := movers(t)
	third := &move.Mover{Engine: enginetest.Start(t)}
	start(t, here.Engine, "web")
	order := move.Order{To: "there"}
	if err := sendTapped(t, here, there, order, `"Commit"`, loseAck); !errors.Is(err, move.ErrBroken) {
		t.Fatal(err)
	}
	must(t, send(t, there, third, "web", move.Order{To: "third"}, 0))
	must(t, send(t, here, there, "web", order, 0))
	if len(here.Engine.List())+len(there.Engine.List()) != 0 || content(third.Engine, "web") != "kept\n" {
		t.Fatal("the container is not on the third host alone")
	}
	must(t, send(t, third, there, "web", order, 0)) // the old receipt does not stand for a new migration
	if content(there.Engine, "web") != "kept\n" {
		t.Fatal("the container was lost")
	}

	clone := move.Order{To: "here", Copy: true, Transfer: engine.NewID()}
	if err := sendTapped(t, there, here, clone, `"Commit"`, loseAck); !errors.Is(err, move.ErrBroken) {
		t.Fatal(err)
	}
	must(t, send(t, there, here, "web", clone, 0))
	if len(here.Engine.List()) != 1 || len(there.Engine.List()) != 1 {
		t.Errorf("after a repeated clone there are %d and %d containers", len(there.Engine.List()), len(here.Engine.List()))
	}
}

// TestRejectionLeavesNoReceipt loses the news that the receiver could not start the container.
func TestRejectionLeavesNoReceipt(t *testing.T) {
	here, there := movers(t)
	start(t, here.Engine, "web")
	c, err := here.Engine.Find("web")
	must(t, err)
	must(t, here.Engine.Depart(c, "there", false))
	transfer := engine.NewID()
	r := c.Record()
	r.Transfer, r.Mounts = transfer, nil
	arrived, err := there.Engine.Arrive(r, nil)
	must(t, err)
	must(t, errors.Join(here.Engine.DecideTransfer(c, transfer), there.Engine.Reject(arrived)))
	must(t, send(t, here, there, "web", move.Order{To: "there"}, 0))
	if content(there.Engine, "web") != "kept\n" {
		t.Error("the container was lost")
	}
}

func TestVolumesWithOptions(t *testing.T) {
	here, there := movers(t)
	shared := t.TempDir()
	for name, options := range map[string]map[string]string{
		"bound": {"type": "none", "o": "bind", "device": shared + "/dir"}, "scratch": {"type": "tmpfs", "device": "tmpfs"},
	} {
		_, err := here.Engine.Volumes.Create(name, options, nil)
		must(t, err)
	}
	create(t, here, "web", "test -e /bound/file; touch /scratch/file", container.HostConfig{Binds: []string{"bound:/bound", "scratch:/scratch"}})
	if err := send(t, here, there, "web", move.Order{To: "there"}, 0); !errors.Is(err, move.ErrRefused) || !strings.Contains(err.Error(), shared) {
		t.Fatalf("without the directory: %v", err)
	}
	must(t, errors.Join(os.Mkdir(shared+"/dir", 0o755), os.WriteFile(shared+"/dir/file", nil, 0o600)))
	defer func() {
		must(t, errors.Join(there.Engine.Volumes.Remove("bound"), there.Engine.Volumes.Remove("scratch")))
	}()
	if exitCode(t, here, "web") != 0 {
		t.Fatal("the volumes do not work")
	}
	must(t, send(t, here, there, "web", move.Order{To: "there"}, 0))
	if exitCode(t, there, "web") != 0 {
		t.Error("the volumes do not work after the migration")
	}
}

func TestSparseFilesStaySparse(t *testing.T) {
	here, there := movers(t)
	const script = `for f in /own /data/file; do
		if test -e $f; then test "$(busybox tail -c4 $f)" = end; else busybox truncate -s 256M $f; echo end >>$f; fi
	done`
	create(t, here, "web", script, container.HostConfig{})
	if exitCode(t, here, "web") != 0 {
		t.Fatal("cannot make the files")
	}
	must(t, send(t, here, there, "web", move.Order{To: "there"}, 0))
	r := there.Engine.List()[0].Record()
	_, written := there.Engine.Folders(r.ID)
	for _, path := range []string{written + "/own", r.Mounts[0].Source + "/file"} {
		var info syscall.Stat_t
		if must(t, syscall.Stat(path, &info)); info.Size != 256<<20+4 || info.Blocks > 4096 {
			t.Errorf("%s has %d bytes in %d blocks", path, info.Size, info.Blocks)
		}
	}
	if exitCode(t, there, "web") != 0 {
		t.Error("the content differs")
	}
}

// TestStateChangesDuringTransfer stops or starts the container while its image is on its way.
func TestStateChangesDuringTransfer(t *testing.T) {
	here, there := movers(t)
	start(t, here.Engine, "web")
	for _, want := range []bool{false, true} {
		c, err := here.Engine.Find("web")
		must(t, err)
		change := sync.OnceValue(func() error {
			if want {
				return here.Engine.Start(c)
			}
			return here.Engine.Stop(c, engine.Halt{})
		})
		must(t, sendTapped(t, here, there, move.Order{To: "other"}, `"Blob"`, func([]byte, <-chan struct{}) error { return change() }))
		if is, running := runs(t, there.Engine, "web"); !is || running != want {
			t.Fatalf("it has arrived: %v; it runs: %v, want %v", is, running, want)
		}
		here, there = there, here
	}
}

func TestChangesThatWouldBeLostAreRefused(t *testing.T) {
	here, there := movers(t)
	e := here.Engine
	c := create(t, here, "web", "true", container.HostConfig{})
	change := func() []error {
		return []error{e.Rename(c, "other"), e.Update(c, container.UpdateConfig{}), e.Connect(c, "bridge", nil), e.Disconnect(c, "none")}
	}
	order := move.Order{To: "there"}

	early := sync.OnceValue(change)
	require.Error(t, sendTapped(t, here, there, order, `"Blob"`, func([]byte, <-chan struct{}) error {
		early()
		return io.ErrClosedPipe
	}))
	for _, err := range early() {
		require.ErrorContains(t, err, "being migrated to there")
	}
	require.NoError(t, e.Update(c, container.UpdateConfig{}), "after a migration that has failed")

	require.Error(t, sendTapped(t, here, there, order, `"Commit"`, loseAck))
	for _, err := range append(change(), e.CopyTo(c, "/data", engine.Copy{}, strings.NewReader(""))) {
		require.ErrorContains(t, err, "being migrated to there")
	}
}
