package application

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/pkg/app/rollout"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/model/entrance"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// notesProject has a service with data, and one in front of it that never changes.
const notesProject = `
x-corebox: {settle: 0s}
services:
  db:
    image: registry.test/notebook:%[1]d
    restart: always
    ports: ["0.0.0.0:7000:7000"]
    volumes: [data:/data]
    healthcheck: {test: [CMD, notebook, send], interval: %[2]s}
    deploy: {placement: {constraints: [node.hostname == %[3]s]}}
    x-corebox: {%[4]s}
  web:
    image: registry.test/notebook:1
    command: [notebook, front]
    restart: always
    ports: ["0.0.0.0:8080:7000"]
    deploy: {placement: {constraints: [node.hostname == %[3]s]}}
    x-corebox: {%[5]s}
  report:
    image: registry.test/notebook:1
    command: [notebook, send, of-the-job]
    deploy: {placement: {constraints: [node.hostname == %[3]s]}}
    x-corebox: {schedule: "0 0 29 2 *"}
volumes: {data: }
`

const (
	// clientPatience is longer than the proxy holds a request.
	clientPatience = 30 * time.Second
	// upgradePatience is for a node to finish an upgrade, and for all clients to get in again.
	upgradePatience = 3 * time.Minute
	// upgradeTimeout is shorter than a slow migration.
	upgradeTimeout = "15s"
)

// TestAFailedUpgradeLosesNoWrite has a few fixed steps of TestUpgradesUnderWriters, without the proxy.
func TestAFailedUpgradeLosesNoWrite(t *testing.T) {
	need.Programs(t, "/usr/bin/restic")
	sequence.Replay(t, func(t *testing.T) sequence.World {
		o := newNotesCluster(t, 1)
		o.push("restic/restic:0.18.1", o.layer(nil, "/usr/bin/restic"), v1.Config{})
		o.Check(os.Mkdir(o.Nodes[0].Dir+"/var/snapshots", 0o700))
		return newNotes(o, o.Nodes[0], "/var/snapshots", nil)
	}, `
		upgrade broken power migrating 500
		upgrade good
	`)
}

// Notes is an application that clients write to all the time.
//
// A step is "upgrade MIGRATION", with the kinds of testdata/notebook. "ACCIDENT MOMENT MILLISECONDS" may follow, for something that
// happens that long after a moment of the upgrade. An accident can also be a step of its own.
type notes struct {
	*operator
	sequence.Outcome
	home    *lab.Node
	dir     string
	layer   v1.Layer
	authors *authors
	sites   [2]string // x-corebox of db and of web

	checkInterval   string
	pushed, serving int      // versions
	served          []string // the versions that have ever been in effect
}

func newNotesCluster(t *testing.T, nodes int) *operator {
	o := &operator{binary: need.Build(t) + "/corebox", site: newSite(lab.New(t))}
	for range nodes {
		o.addNode()
	}
	o.Boot()
	o.FormCluster(1)
	o.Nodes[0].Await("", "nodectl settings --heartbeat 10s") // a busy host must not make a node count as down
	o.Nodes[0].Await("", "rm -rf /var/credentials; nodectl credentials workstation --role operator --dir /var/credentials")
	o.Nodes[0].AwaitLines(nodes, `\bhealthy`, "nodectl nodes")
	return o
}

// newNotes takes the destination of the backups, and the transport of a visitor if there is a proxy.
func newNotes(o *operator, home *lab.Node, destination string, visitor *http.Transport) *notes {
	n := &notes{operator: o, home: home, dir: o.Dir + "/notes", authors: newAuthors(), checkInterval: "1s", serving: 1, served: []string{"1"}}
	if visitor != nil {
		n.sites = [2]string{`https: "first.test:7000"`, `https: "second.test:7000"`}
	}
	o.Host("env", "CGO_ENABLED=0", "go", "build", "-ldflags=-s", "-o", o.Dir+"/notebook", "./testdata/notebook")
	n.layer = o.layer(map[string]string{"notebook": o.Dir + "/notebook"})
	n.release("good")
	o.Write(o.Dir+"/password", "of-the-whole-cluster")
	o.appctl(o.Dir, "backups", destination, "--password-file", "password", "--schedule", "0 0 29 2 *", "--no-backup", "--yes")
	o.appctl(n.dir, "deploy", "--yes")

	n.connect("db", &http.Transport{}, "http://"+home.Address+":7000")
	n.connect("web", &http.Transport{}, "http://"+home.Address+":8080")
	if visitor != nil {
		n.connect("proxy to db", visitor, "https://first.test")
		n.connect("proxy to web", visitor, "https://second.test")
	}
	o.Check(n.settle())
	n.authors.review()
	return n
}

// connect starts three clients: with a connection for each request, with keep-alive, and with a stream.
func (n *notes) connect(name string, transport *http.Transport, url string) {
	const pause = 100 * time.Millisecond
	fresh, kept := transport.Clone(), transport.Clone()
	fresh.DisableKeepAlives, kept.DisableKeepAlives = true, false
	n.authors.keepWriting(n.T, name, pause, posting(&http.Client{Transport: fresh, Timeout: clientPatience}, url))
	n.authors.keepWriting(n.T, name+", keep-alive", pause, posting(&http.Client{Transport: kept, Timeout: clientPatience}, url))
	n.authors.keepWriting(n.T, name+", stream", pause, streaming(kept, url))
}

// release publishes the next version, and names it in the Compose file.
func (n *notes) release(migration string) {
	n.pushed++
	config := v1.Config{Cmd: []string{"notebook"}, Env: []string{fmt.Sprint("VERSION=", n.pushed), "MIGRATION=" + migration}}
	n.push(fmt.Sprint("registry.test/notebook:", n.pushed), n.layer, config)
	n.Write(n.dir+"/compose.yaml", fmt.Sprintf(notesProject, n.pushed, n.checkInterval, n.home.Name, n.sites[0], n.sites[1]))
}

func (n *notes) Next(random *rand.Rand) string {
	one := func(words string) string {
		all := strings.Fields(words)
		return all[random.IntN(len(all))]
	}
	upgrade := "upgrade " + one("good good good slow crash crash broken broken hang")
	accident := one("power power power interrupt interrupt helper boxd noded backup restart exec job")
	switch random.IntN(8) {
	case 0:
		return one("power backup restart exec job")
	case 1, 2:
		return upgrade
	}
	return fmt.Sprint(upgrade, " ", accident, " ", one("closing migrating migrating returning opening"), " ", one("0 0 100 500 2000"))
}

func (n *notes) Do(step string) error {
	words := strings.Fields(step)
	if words[0] == "upgrade" {
		return n.upgrade(words[1], words[2:])
	}
	n.cause(words[0], nil)
	if err := n.settle(); err != nil {
		return err
	}
	return n.judge(n.serving)
}

func (n *notes) upgrade(migration string, accident []string) error {
	old, isSound := n.serving, migration == "good" || migration == "slow"
	n.release(migration)
	output, hasHappened, failure := n.deploy(accident)
	n.T.Logf("version %d (%v):\n%s", n.pushed, failure, output)
	if err := n.settle(); err != nil {
		return err
	}
	isHarmless := !hasHappened || slices.Contains([]string{"interrupt", "backup", "exec", "job"}, accident[0])
	isInterrupted := hasHappened && accident[0] == "interrupt"
	isWatched := isHarmless && !isInterrupted
	allowed := []int{old}
	switch {
	case isSound && (isHarmless || failure == nil):
		allowed = []int{n.pushed}
	case isSound:
		allowed = []int{old, n.pushed}
	}
	if err := n.judge(allowed...); err != nil {
		return err
	}
	n.Count("upgrade "+migration, true)
	if hasHappened {
		n.Count(accident[0]+" in an upgrade", true)
	}
	switch {
	case failure == nil && !isSound, failure != nil && isSound && isWatched:
		return sequence.Violated("wrong exit code", output)
	case n.serving == n.pushed && strings.Contains(output, "halted, because"):
		return sequence.Violated("the version that has failed serves", output)
	case !isSound && isWatched && !strings.Contains(output, fmt.Sprintf("migration %d is halfway", n.pushed)):
		return sequence.Violated("no output of the failed version", output)
	}
	return nil
}

// deploy runs the command, and has an accident if its moment comes.
func (n *notes) deploy(accident []string) (_ string, hasHappened bool, failure error) {
	var output bytes.Buffer
	cmd := n.commandIn(n.dir, "appctl", "deploy", "--timeout", upgradeTimeout)
	cmd.Stdout, cmd.Stderr = &output, &output
	n.Check(cmd.Start())
	ctx, exited := context.WithCancel(n.T.Context())
	var waiter sync.WaitGroup
	waiter.Go(func() {
		failure = cmd.Wait()
		exited()
	})
	if len(accident) > 0 && n.awaitMoment(ctx, accident[1]) {
		delay, err := strconv.Atoi(accident[2])
		n.Check(err)
		time.Sleep(time.Duration(delay) * time.Millisecond) // it is the step's own
		n.cause(accident[0], cmd)
		hasHappened = true
	}
	stuck := time.AfterFunc(2*upgradePatience, func() { _ = cmd.Process.Kill() }) // settle then says what is wrong
	defer stuck.Stop()
	waiter.Wait()
	return output.String(), hasHappened, failure
}

// awaitMoment reports whether a moment has come before ctx has ended. "returning" is when the earlier data is in place again.
func (n *notes) awaitMoment(ctx context.Context, moment string) bool {
	isMigrated := func() bool {
		schema, _ := os.ReadFile(n.volume() + "/schema") // it is missing during a swap
		return strings.TrimPrefix(string(schema), "dirty ") != strconv.Itoa(n.serving)
	}
	conditions := map[string][]func() bool{
		"closing":   {n.isClosed},
		"migrating": {isMigrated},
		"returning": {isMigrated, func() bool { return !isMigrated() }},
		"opening":   {n.isClosed, func() bool { return !n.isClosed() }},
	}
	for _, holds := range conditions[moment] {
		for !holds() {
			if !clock.Sleep(ctx, 10*time.Millisecond) {
				return false
			}
		}
	}
	return true
}

func (n *notes) volume() string { return n.home.Dir + "/var/lib/boxd/volumes/notes_data/_data" }

func (n *notes) isClosed() bool {
	return entrance.IsClosed(project.Local{Root: n.home.Dir, Group: "notes"})
}

// cause takes the deploy that is under way, if any. The commands may fail, or wait for the upgrade.
func (n *notes) cause(accident string, deploy *exec.Cmd) {
	appctl := func(args ...string) (string, error) {
		output, err := n.commandIn(n.dir, append([]string{"appctl"}, args...)...).CombinedOutput()
		n.T.Logf("appctl %q (%v):\n%s", args, err, output)
		if deploy == nil {
			n.Check(err)
		}
		return string(output), err
	}
	switch accident {
	case "power":
		n.home.CutPower()
		n.home.PowerOn()
	case "interrupt":
		_ = deploy.Process.Kill() // it may have exited
	case "helper": // it is the process that has the group's lock open
		n.home.Run(`for p in /proc/[0-9]*; do if ls -l $p/fd 2>/dev/null | grep -q '/compose/notes/lock$'; then kill -9 ${p#/proc/}; fi; done; true`)
	case "boxd", "noded":
		n.home.Run("systemctl kill --signal KILL --kill-whom main " + accident)
	case "backup", "restart":
		_, _ = appctl(accident) // the oracle judges what it has done
	case "job":
		output, err := appctl("run-job", "report")
		if err == nil && strings.Contains(output, fmt.Sprintf("%s: %d\n", n.home.Name, n.pushed)) {
			n.authors.acknowledge("of-the-job", strconv.Itoa(n.pushed))
		}
	case "exec":
		_ = n.authors.write(n.T.Context(), func(_ context.Context, record string) (string, error) { // then nothing is acknowledged
			output, err := n.commandIn(n.dir, "appctl", "exec", "web", "notebook", "send", record).Output()
			return string(output), err
		})
	default:
		n.T.Fatalf("%q is no accident", accident)
	}
}

// settle waits until the rollout has ended, and then until each client has got in.
func (n *notes) settle() error {
	var endedAt time.Time
	check := func() error {
		if err := n.isAtRest(); err != nil {
			endedAt = time.Time{}
			return err
		}
		if endedAt.IsZero() {
			endedAt = time.Now()
		}
		return n.authors.haveWrittenSince(endedAt)
	}
	for deadline := time.Now().Add(upgradePatience); ; time.Sleep(300 * time.Millisecond) {
		err := check()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			log, _ := n.home.Try("appctl status -p notes; docker ps -a; journalctl -n 100 --no-pager -u noded -u boxd") // as much as there is
			return sequence.Violated("not open again", err.Error()+"\n"+log)
		}
	}
}

func (n *notes) isAtRest() error {
	if n.isClosed() {
		return fmt.Errorf("the entrance is closed on %s", n.home.Name)
	}
	output, err := n.command("group", "list", "-o", "json").Output()
	var groups []struct {
		Name  string
		Phase rollout.Phase
	}
	if json.Unmarshal(output, &groups) != nil {
		return fmt.Errorf("cannot list the groups: %v", err)
	}
	for _, g := range groups {
		if g.Phase != rollout.Done && g.Phase != rollout.Reverted {
			return fmt.Errorf("the rollout of %s is %s", g.Name, g.Phase)
		}
	}
	return nil
}

// judge takes the versions that may serve now.
func (n *notes) judge(allowed ...int) error {
	receipts := n.authors.acknowledged() // BEFORE the records are read
	page, err := call(n.T.Context(), &http.Client{Timeout: clientPatience}, http.MethodGet, "http://"+n.home.Address+":7000/records")
	if err != nil {
		return sequence.Violated("broken version", err.Error())
	}
	lines := strings.Fields(page)
	n.serving, err = strconv.Atoi(lines[0])
	n.Check(err)
	if !slices.Contains(allowed, n.serving) {
		return sequence.Violated("wrong version", fmt.Sprintf("%d serves, and not one of %v", n.serving, allowed))
	}
	n.served = append(n.served, lines[0])
	stored := map[string]bool{}
	for _, record := range lines[1:] {
		stored[record] = true
	}
	for record, version := range receipts {
		switch {
		case !slices.Contains(n.served, version):
			return sequence.Violated("early client", fmt.Sprintf("the version %s has acknowledged %s, and was taken back", version, record))
		case !stored[record]:
			return sequence.Violated("lost write", fmt.Sprintf("the version %s has acknowledged %s, and %d lacks it", version, record, n.serving))
		}
	}
	ways := n.authors.review()
	for _, name := range slices.Sorted(maps.Keys(ways)) {
		n.T.Logf("%s: waited for %v, and got the statuses %v", name, ways[name].longest.Round(10*time.Millisecond), ways[name].statuses)
		if ways[name].isRude {
			return sequence.Violated("503 without Retry-After", name)
		}
	}
	n.T.Logf("version %d has all %d acknowledged records", n.serving, len(receipts))
	return nil
}
