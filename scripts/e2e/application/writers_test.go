//go:build full

package application

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

var readsLive = flag.Bool("writers.live", false, "give the service of TestBackupsUnderWriters 'live: true', with which it must fail")

const (
	writtenProject = `
x-corebox: {settle: 0s}
services:
  writer:
    image: registry.test/writer:1
    restart: always
    ports: ["7000:7000"]
    volumes: [data:/data]
    x-corebox: {backup: {live: %t, schedule: "%s"}}
volumes: {data: }
`
	// coldAge is the time without a change after which a backup reads a file in place.
	coldAge = 3 * time.Second
)

// TestBackupsUnderWriters changes files before and during backups. Plain restic must get from each snapshot a state that
// the files were in while the command ran.
//
// A step is "backup MOMENT KINDS WRITER SEED". Some changes that follow from SEED come first, and grow old. Each time that
// restic then saves the files, one of the KINDS of changes happens at the MOMENT: at its "start", while it is "reading" that
// very file, or at its "end". WRITER is "steady" or "quiet". With "interrupt" or "crash" in the place of "backup", the
// command or the node's process is killed after the first change.
func TestBackupsUnderWriters(t *testing.T) {
	sequence.Run(t, sequence.Size{Seeds: 1, Steps: 7}, newWrittenWorld)
}

type writtenWorld struct {
	*operator
	sequence.Outcome
	files       changer
	destination restServer
	dir, volume string               // the project's and the data's, on the host
	cgroup      string               // of the node
	mounts      string               // of the node, before the first backup
	snapshots   map[string]treeState // by their IDs
}

// A disturbedBackup is a step.
type disturbedBackup struct {
	verb, moment string
	kinds        []string // that are still to come
	isSteady     bool
	disturbed    []string  // the processes of restic that have had their change
	locked       time.Time // when the last of them has started
}

func newWrittenWorld(t *testing.T) sequence.World {
	w := &writtenWorld{operator: newPlainOperator(t, 1), snapshots: map[string]treeState{}}
	n := w.Nodes[0]
	w.dir, w.volume = w.Dir+"/shop", n.Dir+"/var/lib/boxd/volumes/shop_data/_data"
	w.cgroup = regexp.MustCompile(`testbed-\w+`).FindString(w.Read(fmt.Sprintf("/proc/%d/cgroup", n.Pid())))
	w.pushRestic()
	w.Host("env", "CGO_ENABLED=0", "go", "build", "-ldflags=-s", "-o", w.Dir+"/writer", "./testdata/writer")
	w.push("registry.test/writer:1", w.layer(map[string]string{"writer": w.Dir + "/writer"}), v1.Config{Cmd: []string{"writer"}})
	w.Write(w.dir+"/compose.yaml", fmt.Sprintf(writtenProject, *readsLive, rarely))
	w.appctl(w.dir, "deploy")

	listener, err := net.Listen("tcp", lab.Gateway+":0")
	w.Check(err)
	w.Serve(listener, &w.destination)
	w.Write(w.Dir+"/password", "of-the-whole-cluster")
	w.appctl(w.Dir, "backups", "rest:http://"+listener.Addr().String(), "--password-file", "password", "--env", "RESTIC_PACK_SIZE=4", "--no-backup")

	w.Await("the writer listens", func() error {
		conn, err := net.Dial("tcp", n.Address+":7000")
		if err == nil {
			w.files.connect(conn)
			t.Cleanup(func() { _ = conn.Close() }) // the writer may be gone
		}
		return err
	})
	w.files.tree, w.files.random = fileTree{}, rand.New(rand.NewPCG(0, 0))
	w.files.plant()
	w.Check(w.files.err)
	w.mounts = w.mountPoints()
	return w
}

func (w *writtenWorld) Next(random *rand.Rand) string {
	kinds := make([]string, 1+random.IntN(4))
	for i := range kinds {
		kinds[i] = pickOne(random, changeKinds()...)
	}
	verb := pickOne(random, "backup", "backup", "backup", "backup", "backup", "backup", "interrupt", "crash")
	moment, writer := pickOne(random, "start", "start", "start", "reading", "reading", "end"), pickOne(random, "steady", "steady", "steady", "quiet")
	return fmt.Sprint(verb, " ", moment, " ", strings.Join(kinds, ","), " ", writer, " ", random.Uint32())
}

func (w *writtenWorld) Do(step string) error {
	words := strings.Fields(step)
	b := &disturbedBackup{verb: words[0], moment: words[1], kinds: strings.Split(words[2], ","), isSteady: words[3] == "steady"}
	seed, err := strconv.ParseUint(words[4], 10, 64)
	w.Check(err)
	w.files.random = rand.New(rand.NewPCG(seed, 0))
	w.changeBefore(b)
	return w.backUp(b)
}

// changeBefore makes the changes that the backup must not miss, although they are old by then.
func (w *writtenWorld) changeBefore(b *disturbedBackup) {
	c := &w.files
	for range c.random.IntN(8) {
		c.change(pickOne(c.random, append(changeKinds(), "forge", "forge", "store")...), c.pick(false))
		c.takeBack()
	}
	for len(c.tree) < 50 { // so that files never run out
		c.create(c.newName(c.pick(true)+"/new"), 100)
	}
	if b.moment == "reading" {
		c.renewBallast()
	}
	if slices.Contains(b.kinds, "store") { // a further store to a dirty page sets no time
		c.change("store", idleMap)
	}
	time.Sleep(coldAge) // the condition is the files' age
	if c.random.IntN(2) == 0 {
		c.change(pickOne(c.random, append(changeKinds(), "store", "store", "store")...), c.pick(false))
		c.takeBack()
	}
}

func (w *writtenWorld) backUp(b *disturbedBackup) error {
	w.files.begin()
	output, failure := w.runDisturbed(b)
	w.files.takeBack()
	w.T.Logf("%d states, and a call has waited for %v:\n%s", len(w.files.states), w.files.longest, output)
	wasKilled := b.verb != "backup" && len(b.disturbed) > 0
	switch {
	case w.files.err != nil:
		return sequence.Violated("disturbed writer", w.files.err.Error())
	case w.files.longest > 10*time.Second:
		return sequence.Violated("long pause", w.files.longest.String())
	case failure != nil && !wasKilled:
		return sequence.Violated("failed backup", output)
	}
	if err := eventually("leftovers", w.checkLeftovers); err != nil {
		return err
	}
	added, err := w.checkNewSnapshots()
	if err == nil && failure == nil && added != 1 {
		return sequence.Violated("not one snapshot", fmt.Sprintf("%d are new after:\n%s", added, output))
	}
	return err
}

// runDisturbed runs `appctl backup`, and looks at each of its uploads before that may go on.
func (w *writtenWorld) runDisturbed(b *disturbedBackup) (string, error) {
	var output bytes.Buffer
	var workers sync.WaitGroup
	cmd, exited, gate := w.commandIn(w.dir, "appctl", "backup"), make(chan error, 1), w.destination.hold()
	cmd.Stdout, cmd.Stderr = &output, &output
	w.Check(cmd.Start())
	defer workers.Wait()
	defer close(gate.open)
	workers.Go(func() { exited <- cmd.Wait() })
	workers.Go(func() {
		for b.isSteady {
			select {
			case <-gate.open:
				return
			case <-time.After(20 * time.Millisecond):
			}
			w.files.Lock()
			w.files.beat()
			w.files.Unlock()
		}
	})
	for {
		select {
		case err := <-exited:
			return output.String(), err
		case upload := <-gate.arrived:
			if w.disturb(b, upload) && b.verb != "backup" {
				w.kill(b, cmd)
			}
			gate.pass <- struct{}{}
		}
	}
}

// disturb reports whether the moment has come. restic uploads a lock BEFORE it reads a file, and an index AFTER the last.
func (w *writtenWorld) disturb(b *disturbedBackup, upload string) bool {
	w.files.Lock()
	defer w.files.Unlock()
	switch upload {
	case "locks":
		b.locked = time.Now()
	case "index":
		w.files.takeBack()
	}
	restic := w.processWith(func(process string) bool {
		line, _ := os.ReadFile(process + "/cmdline") // it may have exited
		return bytes.HasPrefix(line, []byte("restic\x00backup\x00"))
	})
	isDue := upload == map[string]string{"start": "locks", "reading": "data", "end": "index"}[b.moment]
	if !isDue || restic == "" || len(b.kinds) == 0 || slices.Contains(b.disturbed, restic) {
		return false
	}
	w.files.takeBack()
	file := w.files.pick(false)
	if b.moment == "reading" {
		file = awaitOpenBallast(restic)
	}
	if w.files.tree[file] == nil {
		return false
	}
	w.T.Logf("%s: %s, %s", b.moment, b.kinds[0], file)
	w.Count(b.verb+" "+b.moment, true)
	w.Count("change "+b.kinds[0], true)
	if b.moment == "reading" {
		w.Count("restic reads the ballast in place", wasFirstReadAfter(b.locked, w.volume+"/"+ballastDir))
	}
	w.files.change(b.kinds[0], file)
	b.kinds, b.disturbed = b.kinds[1:], append(b.disturbed, restic)
	return true
}

func (w *writtenWorld) kill(b *disturbedBackup, command *exec.Cmd) {
	b.kinds = nil
	if b.verb == "interrupt" {
		w.Check(command.Process.Kill())
		return
	}
	helper := w.processWith(func(process string) bool {
		return slices.ContainsFunc(openFilesOf(process), func(path string) bool { return strings.HasSuffix(path, "/shop/data.lock") })
	})
	pid, err := strconv.Atoi(filepath.Base(helper))
	w.Check(err)
	w.Check(syscall.Kill(pid, syscall.SIGKILL))
}
