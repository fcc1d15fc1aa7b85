//go:build full

package application

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// TestReplacedServers replaces servers, dead or alive, and the whole cluster, between an owner's daily commands. Each loss
// comes with random faults. A violation that concerns one application ends only that one, and the run reports them all at its end.
func TestReplacedServers(t *testing.T) {
	sequence.Run(t, sequence.Size{Seeds: 1, Steps: 30}, newEstate)
}

// An estate is a cluster that backs up to a REST server, with a model of its applications.
type estate struct {
	*operator
	sequence.Outcome
	destination *destination
	image       v1.Layer // of all applications
	visitor     *http.Client

	members   []*lab.Node
	tenants   map[string]*tenant // those that are deployed, by their roles
	born      int                // counts the tenants
	secret    string
	changed   time.Time // when the last command that may have changed the configuration has ended
	hasForked bool      // two clusters have written to the destination beside each other

	ways, upcoming []string // the next ways to replace a server, and the steps up to the first of them
	step           string
	violations     []error // those that the run has got past
}

// newEmptyEstate has no server yet. A nil image is made anew.
func newEmptyEstate(t *testing.T, d *destination, image v1.Layer) *estate {
	build := sequence.Build(t)
	w := &estate{operator: &operator{site: newSite(lab.NewOf(t, build)), binary: build + "/corebox"}, destination: d, image: image, tenants: map[string]*tenant{}}
	dialer := net.Dialer{Timeout: 150 * time.Millisecond} // the firewall drops what no service listens to
	w.visitor = &http.Client{Timeout: 3 * time.Second, Transport: &http.Transport{DisableKeepAlives: true, DialContext: dialer.DialContext}}
	w.useSSH()
	w.pushRestic()
	w.serveDestination()
	if image == nil {
		w.image = w.layer(nil)
	}
	w.fillRegistry()
	return w
}

func newEstate(t *testing.T) sequence.World {
	w := newEmptyEstate(t, new(destination), nil)
	w.settle()
	return w
}

// settle deploys all applications on one node, and takes their first backups.
func (w *estate) settle() {
	w.createRepository(savedCluster)
	w.Check(w.addMember())
	w.Check(w.setSecret("first"))
	for _, role := range roles() {
		w.Check(w.deploy(role, "1", w.members[0]))
		w.Check(w.mark(w.tenants[role]))
	}
	w.Check(w.setDestination())
	for _, t := range w.all() {
		if t.hasData() {
			w.noteBackup(t, nil)
		}
	}
	w.Check(w.check())
	w.Check(errors.Join(w.violations...))
}

func (w *estate) Kinds() []string {
	return []string{"deploy", "write", "backup", "misdate", "stop", "start", "secret", "add", "replace", "lose", "restore", "abandon"}
}

// Next takes the three ways to replace a server in turn, so that a short run has them all. One of them comes twice.
func (w *estate) Next(random *rand.Rand) string {
	if len(w.ways) == 0 {
		w.ways = []string{"replace", "lose", "restore", pickOne(random, "replace", "lose", "restore")}
		random.Shuffle(len(w.ways), func(i, j int) { w.ways[i], w.ways[j] = w.ways[j], w.ways[i] })
	}
	if len(w.upcoming) == 0 {
		w.upcoming, w.ways = w.plan(random, w.ways[0]), w.ways[1:]
	}
	step := w.upcoming[0]
	w.upcoming = w.upcoming[1:]
	return step
}

// plan returns some daily steps, and one that replaces a server. A step names a node by its place among the members or by
// an application, so that a shortened sequence still has one. The successor "new" is a server in no cluster.
func (w *estate) plan(random *rand.Rand, way string) (steps []string) {
	deploy := func(role string) string {
		return fmt.Sprint("deploy ", role, " ", random.IntN(1000), " ", random.IntN(3))
	}
	for _, role := range roles() {
		switch t := w.tenants[role]; {
		case t == nil:
			steps = append(steps, deploy(role), pickOne(random, "backup ", "backup ", "backup ", "write ")+role)
		case t.isStopped: // which hides its data, and lets few faults happen
			steps = append(steps, "start "+role)
		}
	}
	if way != "replace" && random.IntN(5) == 0 {
		steps = append(steps, pickOne(random, "abandon "+pickManner(random), "misdate "+savedCluster+" ahead"))
	}
	for range 1 + random.IntN(2) {
		role := pickOne(random, roles()...)
		steps = append(steps, pickOne(random, deploy(role), deploy(role), "write "+role, "backup "+role, "stop "+role, fmt.Sprint("secret s", random.IntN(1000)), "add"))
	}
	words := []string{way}
	if way != "restore" {
		words = append(words, pickOne(random, roles()...), pickOne(random, "new", "member"))
	}
	before, faults := pickFaults(random, way)
	return append(slices.Concat(steps, before), strings.Join(slices.Concat(words, []string{pickManner(random)}, faults), " "))
}

// pickManner says how the owner first runs a command: once, twice, or until it is interrupted or killed.
func pickManner(random *rand.Rand) string {
	delay := time.Duration(300+random.IntN(20_000)) * time.Millisecond
	return pickOne(random, "once", "once", "once", "twice", fmt.Sprint("interrupted:", delay), fmt.Sprint("killed:", delay))
}

func (w *estate) Do(step string) error {
	began := time.Now()
	w.step = step
	err := w.take(strings.Fields(step))
	if err == nil {
		err = w.check()
	}
	if err != nil {
		return errors.Join(append([]error{err}, w.violations...)...)
	}
	w.removeSpoilt()
	w.T.Logf("%s has taken %v", step, since(began))
	return nil
}

func (w *estate) take(words []string) error {
	switch words[0] {
	case "add":
		return w.addMember()
	case "secret":
		return w.setSecret(words[1])
	case "deploy":
		return w.deploy(words[1], words[2], w.member(words[3]))
	case "misdate":
		return w.misdate(words[1], words[2])
	case "replace":
		return w.replaceAlive(w.nodeOf(words[1]), words[2], words[3], parseFaults(words[4:]))
	case "lose":
		return w.replaceLost(w.nodeOf(words[1]), words[2], words[3], parseFaults(words[4:]))
	case "restore":
		return w.restoreAll(words[1], parseFaults(words[2:]))
	case "abandon":
		return w.abandon(words[1])
	}
	t := w.tenants[words[1]]
	switch {
	case t == nil:
	case words[0] == "stop" || words[0] == "start":
		t.isStopped = words[0] == "stop"
		return w.change("appctl", words[0], "--yes", "-p", t.name)
	case words[0] == "backup" && t.hasData():
		return w.backUp(t)
	case words[0] == "write" && t.hasData() && !t.isStopped:
		return w.mark(t)
	}
	w.Skipped()
	return nil
}

// all returns the tenants in a fixed order.
func (w *estate) all() (tenants []*tenant) {
	for _, role := range slices.Sorted(maps.Keys(w.tenants)) {
		tenants = append(tenants, w.tenants[role])
	}
	return tenants
}

func (w *estate) member(place string) *lab.Node {
	i, err := strconv.Atoi(place)
	w.Check(err)
	return w.members[i%len(w.members)]
}

func (w *estate) nodeOf(role string) *lab.Node {
	if t := w.tenants[role]; t != nil {
		return t.node
	}
	return w.members[0]
}

// try runs an applet on the workstation.
func (w *estate) try(words ...string) (string, error) {
	began := time.Now()
	output, err := w.commandIn(w.Dir, words...).CombinedOutput()
	w.T.Logf("%s, in %v: %v\n%s", words, since(began), err, output)
	return string(output), err
}

func (w *estate) must(words ...string) error {
	if output, err := w.try(words...); err != nil {
		return sequence.Violated("failed command", fmt.Sprintf("%s:\n%s", words, output))
	}
	return nil
}

// change is must for a command that changes the configuration.
func (w *estate) change(words ...string) error {
	err := w.must(words...)
	w.changed = time.Now()
	return err
}

func (w *estate) addMember() error {
	if len(w.members) == 3 {
		w.Skipped()
		return nil
	}
	n := w.addServer()
	mountDisk(n)
	w.members = append(w.members, n)
	return w.change("nodectl", "install", "--yes", "root@"+n.Address)
}

func (w *estate) setSecret(value string) error {
	w.secret = value
	w.Write(w.Dir+"/projects/token", value)
	return w.change("nodectl", "secret", "set", "token", "--all", "--yes", "--file", "projects/token")
}

// Finish starts what is stopped, because only then does its data show.
func (w *estate) Finish() error {
	for _, t := range w.all() {
		if !t.isStopped {
			continue
		}
		if err := w.Do("start " + t.role); err != nil {
			return err
		}
	}
	return errors.Join(w.violations...)
}
