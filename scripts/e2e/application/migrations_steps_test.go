package application

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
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

const (
	// atOnce is how many applications change in one step.
	atOnce = 4
	// commandPatience is for a command to exit, and for the node to finish an upgrade that no command has watched.
	commandPatience = 4 * time.Minute
	// openingPatience is for all clients to get in after a command has exited.
	openingPatience = 30 * time.Second
	// followPatience is for an automatic update to begin, whose schedule is every minute.
	followPatience = 75 * time.Second
	// upgradeTimeout is shorter than a slow migration.
	upgradeTimeout = "15s"
)

// A shelf has applications of the type notes on one node. A step has parts, with ";" between them, which run at the same time:
//
//	NAME new TRAIT...                   deploys an application of that shape
//	NAME rm                             removes it, before the next part begins
//	NAME upgrade MIGRATION              deploys a new version, with one of the migrations of testdata/notebook
//	NAME publish MIGRATION              only moves the tag that the application follows
//	NAME ACCIDENT MOMENT MILLISECONDS   happens that long after a moment of that application's upgrade
//	NAME ACCIDENT                       happens without an upgrade
//
// A violation ends only its application, and the run reports them all at its end.
type shelf struct {
	*operator
	sequence.Outcome
	home          *lab.Node
	layer         v1.Layer
	visitor       *http.Transport // if there is a proxy
	checkInterval string          // of all versions but the first

	applications map[string]*notes
	created      int
	violations   []error

	// These fields are for Next.
	deck     []string        // the traits that have not led a shape since the last shuffle
	upgrades int             // the steps since the present applications were deployed
	isSound  map[string]bool // whether the last migration of each was sound
}

// newNotesNodes returns nodes that are still off.
func newNotesNodes(t *testing.T, nodes int) *operator {
	build := sequence.Build(t)
	o := &operator{binary: build + "/corebox", site: newSite(lab.NewOf(t, build))}
	for range nodes {
		o.addNode()
	}
	return o
}

// newShelf forms the cluster, and takes the destination of its backups.
func newShelf(o *operator, home *lab.Node, destination string) *shelf {
	o.Boot()
	o.FormCluster(1)
	o.Nodes[0].Await("", "nodectl settings --heartbeat 10s") // a busy host must not make a node count as down
	o.Nodes[0].Await("", "rm -rf /var/credentials; nodectl credentials workstation --role operator --dir /var/credentials")
	o.Nodes[0].AwaitLines(len(o.Nodes), `\bhealthy`, "nodectl nodes")
	o.Write(o.Dir+"/password", "of-the-whole-cluster")
	o.appctl(o.Dir, "backups", destination, "--password-file", "password", "--schedule", "0 0 29 2 *", "--no-backup", "--yes")
	return &shelf{operator: o, home: home, layer: o.pushNotebook(), checkInterval: "1s", applications: map[string]*notes{}, isSound: map[string]bool{}}
}

func anyOf(random *rand.Rand, words string) string {
	all := strings.Fields(words)
	return all[random.IntN(len(all))]
}

// Next gives each application at least a sound and an unsound migration, and then replaces all of them.
func (s *shelf) Next(random *rand.Rand) string {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(s.applications)), func(name string) bool { return s.applications[name].hasEnded })
	areDue := s.upgrades >= 2 && (len(names) < atOnce || random.IntN(2) == 0)
	if len(names) == 0 || areDue {
		return s.nextApplications(random)
	}
	s.upgrades++
	victim := names[random.IntN(len(names))]
	if s.upgrades > 2 && random.IntN(4) == 0 {
		return victim + " " + anyOf(random, "power backup restart exec job")
	}
	var parts []string
	for _, name := range names {
		parts = append(parts, s.nextUpgrade(random, s.applications[name]))
	}
	if !s.applications[victim].shape.Has(following) && (s.upgrades > 2 || random.IntN(2) == 0) {
		accident := anyOf(random, "power power power interrupt interrupt helper boxd noded backup restart exec job")
		moment := anyOf(random, "closing migrating migrating returning opening")
		parts = append(parts, strings.Join([]string{victim, accident, moment, anyOf(random, "0 0 100 500 2000")}, " "))
	}
	return strings.Join(parts, "; ")
}

func (s *shelf) nextApplications(random *rand.Rand) string {
	s.upgrades = 0
	if len(s.deck) < atOnce {
		s.deck = []string{withoutVolume, following, fetching, inner, unmounted, anonymous, crowded, proxied, logging, moving, ranged, checked}
		random.Shuffle(len(s.deck), func(i, j int) { s.deck[i], s.deck[j] = s.deck[j], s.deck[i] })
	}
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(s.applications)) {
		parts = append(parts, name+" rm")
	}
	for i, first := range s.deck[:atOnce] {
		traits := []string{first}
		for _, trait := range []string{checked, proxied, withoutVolume, fetching, inner, unmounted, logging, moving, ranged} {
			if trait != first && random.IntN(5) == 0 {
				traits = append(traits, trait)
			}
		}
		name := fmt.Sprint("notes", s.created+i+1)
		s.isSound[name] = random.IntN(2) == 0
		parts = append(parts, name+" new "+strings.Join(traits, " "))
	}
	s.deck = s.deck[atOnce:]
	return strings.Join(parts, "; ")
}

func (s *shelf) nextUpgrade(random *rand.Rand, n *notes) string {
	s.isSound[n.name] = !s.isSound[n.name]
	migrations := "crash late busy busy hang astray broken"
	switch {
	case n.shape.Has(following): // a sound version would only wait for its day
		return n.name + " publish " + anyOf(random, "crash late busy")
	case s.isSound[n.name] && n.shape.Has(crowded): // the index of a slow one would not fit
		migrations = "good"
	case s.isSound[n.name]:
		migrations = "good good good slow"
	case n.shape.Has(inner) && !n.shape.Has(checked): // nothing shows that such a version is broken
		migrations = "crash late busy hang astray"
	}
	return n.name + " upgrade " + anyOf(random, migrations)
}

// An attempt is a part of a step, while it runs.
type attempt struct {
	*notes
	verb, migration string
	accident        string // if one has happened to it

	interrupt context.CancelFunc
	running   context.Context // ends when the command has exited, and the fields below are set
	output    bytes.Buffer
	failure   error
}

func (s *shelf) Do(step string) error {
	var attempts []*attempt
	for part := range strings.SplitSeq(step, ";") {
		words := strings.Fields(part)
		name, verb, rest := words[0], words[1], words[2:]
		if verb == "new" {
			s.applications[name] = s.newNotes(name, rest)
		}
		n := s.applications[name]
		if n == nil || n.hasEnded && verb != "rm" {
			continue
		}
		switch verb {
		case "new":
			attempts = append(attempts, n.start(verb, "", "deploy", "--yes"))
		case "rm":
			removal := n.start(verb, "", "rm", "--yes")
			<-removal.running.Done() // it has the short timeout of the last upgrade, and cannot wait for others
			attempts = append(attempts, removal)
		case "upgrade":
			n.release(rest[0])
			attempts = append(attempts, n.start(verb, rest[0], "deploy", "--timeout", upgradeTimeout))
		case "publish":
			n.release(rest[0])
			attempts = append(attempts, n.follow(rest[0]))
		default:
			s.cause(n, verb, rest, attempts)
		}
	}
	for _, a := range attempts {
		<-a.running.Done()
	}
	ended := time.Now()
	for _, a := range attempts {
		s.T.Logf("%s %s %s (%v):\n%s", a.name, a.verb, a.migration, a.failure, &a.output)
		s.note(a.notes, a.review(ended))
	}
	return nil
}

func (s *shelf) note(n *notes, violation error) {
	if violation == nil {
		return
	}
	violation = fmt.Errorf("%s %v: %w", n.name, n.shape, violation)
	s.T.Logf("VIOLATION %v", violation)
	s.violations = append(s.violations, violation)
	n.end()
}

func (s *shelf) Finish() error { return errors.Join(s.violations...) }

func (n *notes) start(verb, migration string, args ...string) *attempt {
	a := &attempt{notes: n, verb: verb, migration: migration}
	cmd := n.commandIn(n.dir, append([]string{"appctl"}, args...)...)
	cmd.Stdout, cmd.Stderr = &a.output, &a.output
	n.Check(cmd.Start())
	a.interrupt = func() { _ = cmd.Process.Kill() } // it may have exited
	stuck := time.AfterFunc(commandPatience, a.interrupt)
	running, exited := context.WithCancel(context.Background())
	a.running = running
	go func() {
		defer exited()
		defer stuck.Stop()
		a.failure = cmd.Wait()
	}()
	return a
}

// follow waits for an automatic update to change the data, which it may never do.
func (n *notes) follow(migration string) *attempt {
	running, stop := context.WithTimeout(n.T.Context(), followPatience)
	waiting, done := context.WithCancel(context.Background())
	go func() {
		defer done()
		defer stop()
		n.awaitMoment(running, "migrating")
	}()
	return &attempt{notes: n, verb: "publish", migration: migration, running: waiting}
}

// review takes the time at which the last command of the step has exited.
func (a *attempt) review(ended time.Time) error {
	switch a.verb {
	case "rm":
		wasIntact := !a.hasEnded
		a.end()
		delete(a.applications, a.name)
		if a.shape.Has(crowded) { // the next one needs the space
			a.home.Run(fmt.Sprintf("cd %s && rm -rf %s %[2]s.* .%[2]s.*", smallDisk, a.name))
		}
		if a.failure != nil && wasIntact {
			return sequence.Violated("failed command", a.output.String())
		}
		return nil
	case "new":
		if a.failure != nil {
			return sequence.Violated("failed command", a.output.String())
		}
		a.open()
		a.Count("new "+append(a.shape, "plain")[0], true)
		return a.settle(time.Now().Add(commandPatience)) // a certificate takes a while
	}
	return a.reviewUpgrade(ended)
}

func (a *attempt) reviewUpgrade(ended time.Time) error {
	output := a.output.String()
	isSound := a.migration == "good" || a.migration == "slow"
	isHarmless := slices.Contains([]string{"", "interrupt", "backup", "exec", "job"}, a.accident)
	isWatched := a.verb == "upgrade" && isHarmless && a.accident != "interrupt"
	hasSucceeded := a.verb == "upgrade" && a.failure == nil
	switch {
	case hasSucceeded && !isSound:
		return sequence.Violated("exit 0 after a failed migration", a.ending())
	case !hasSucceeded && isSound && isWatched:
		return sequence.Violated("failed good upgrade", a.ending())
	case isSound && !a.shape.Has(fetching) && strings.Contains(output, "was still busy"): // only a worker has work while it is closed
		return sequence.Violated("good upgrade kept waiting", output)
	}

	patience := commandPatience
	if isWatched || a.verb == "publish" && a.accident == "" {
		patience = openingPatience
	}
	if err := a.settle(ended.Add(patience)); err != nil {
		return err
	}
	allowed := []int{a.serving}
	switch {
	case isSound && (isHarmless || hasSucceeded):
		allowed = []int{a.pushed}
	case isSound:
		allowed = append(allowed, a.pushed)
		// A worker starts before the commit, and the accident may have come in between. Its mail is then in a leftover.
		if version, _, _ := a.list("/records"); version != strconv.Itoa(a.pushed) { // judge reports an error
			a.mail.forget(strconv.Itoa(a.pushed))
		}
	}
	if err := a.judge(allowed...); err != nil {
		return err
	}
	a.Count(a.verb+" "+a.migration, true)
	switch {
	case a.serving == a.pushed && strings.Contains(output, "halted, because"):
		return sequence.Violated("the version that has failed serves", a.ending())
	case !isSound && isWatched && !strings.Contains(output, fmt.Sprintf("migration %d is halfway", a.pushed)):
		return sequence.Violated("no output of the failed version", a.ending())
	}
	return nil
}

// ending returns the last lines of the command. The log has all of them.
func (a *attempt) ending() string {
	lines := strings.Split(strings.TrimSpace(a.output.String()), "\n")
	return "upgrade " + a.migration + " ends with\n" + strings.Join(lines[max(0, len(lines)-3):], "\n")
}

// cause has an accident, at a moment of the application's change if when has one. That moment may never come.
func (s *shelf) cause(n *notes, accident string, when []string, attempts []*attempt) {
	if len(when) == 0 {
		s.note(n, n.suffer(accident))
		for _, other := range s.applications {
			if !other.hasEnded {
				s.note(other, other.settle(time.Now().Add(commandPatience)))
			}
			if !other.hasEnded {
				s.note(other, other.judge(other.serving))
			}
		}
		s.Count(accident, true)
		return
	}
	at := slices.IndexFunc(attempts, func(a *attempt) bool { return a.notes == n && a.verb == "upgrade" })
	if at < 0 || !n.awaitMoment(attempts[at].running, when[0]) {
		return
	}
	delay, err := strconv.Atoi(when[1])
	s.Check(err)
	time.Sleep(time.Duration(delay) * time.Millisecond) // it is the step's own
	isForAll := slices.Contains([]string{"power", "boxd", "noded"}, accident)
	for _, a := range attempts {
		if a.notes == n || isForAll {
			a.accident = accident
		}
	}
	if accident == "interrupt" {
		attempts[at].interrupt()
	} else {
		_ = n.suffer(accident) // a command may fail during an upgrade, and the oracle judges what it has done
	}
	s.Count(accident+" in an upgrade", true)
}

// suffer returns a violation if the accident is a command, and that has failed.
func (n *notes) suffer(accident string) error {
	appctl := func(args ...string) (string, error) {
		output, err := n.commandIn(n.dir, append([]string{"appctl"}, args...)...).CombinedOutput()
		n.T.Logf("%s: appctl %q (%v):\n%s", n.name, args, err, output)
		if err != nil {
			return "", sequence.Violated("failed command", string(output))
		}
		return string(output), nil
	}
	switch accident {
	case "power":
		n.home.CutPower()
		n.home.PowerOn()
	case "helper": // it is the process that has the group's lock open
		n.home.Run(`for p in /proc/[0-9]*; do if ls -l $p/fd 2>/dev/null | grep -q '/compose/` + n.name + `/lock$'; then kill -9 ${p#/proc/}; fi; done; true`)
	case "boxd", "noded":
		n.home.Run("systemctl kill --signal KILL --kill-whom main " + accident)
	case "backup", "restart":
		_, err := appctl(accident)
		return err
	case "job":
		output, err := appctl("run-job", "report")
		if strings.Contains(output, fmt.Sprintf("%s: %d\n", n.home.Name, n.pushed)) {
			n.authors.acknowledge("of-the-job", strconv.Itoa(n.pushed))
		}
		return err
	case "exec":
		_ = n.authors.write(n.T.Context(), func(_ context.Context, record string) (string, error) { // then nothing is acknowledged
			output, err := n.commandIn(n.dir, "appctl", "exec", "web", "notebook", "send", record).Output()
			return string(output), err
		})
	default:
		n.T.Fatalf("%q is no accident", accident)
	}
	return nil
}
