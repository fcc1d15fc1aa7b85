package execute_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/execute"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// TestAnyHistoryOfANode drives the real planner, executor and judge against the model. A step is an operator's
// command, an accident, or work of clients. Most commands are interrupted at a random call of the host.
func TestAnyHistoryOfANode(t *testing.T) {
	const length, shards = 50, 4
	steps := 100_000
	if testing.Short() {
		steps = 2000
	}
	before := debug.SetGCPercent(1000) // the model has little but garbage
	t.Cleanup(func() { debug.SetGCPercent(before) })
	seed := need.Seed(t)
	end := time.Now().Add(need.Time(t))
	for shard := range shards {
		t.Run(strconv.Itoa(shard), func(t *testing.T) {
			t.Parallel()
			counts := map[string]int{}
			for history := shard; history < steps/length || time.Now().Before(end); history += shards {
				o := newOperator(rand.New(rand.NewPCG(seed, uint64(history))), counts, "data", anonymous, secondDisk)
				for range length {
					o.step()
					o.report(t)
				}
			}
			t.Log(counts)
			for _, outcome := range []string{"deployed", "refused", "reverted", "partly reverted", "resumed", "superseded", "crash", "backup", "arrival", "move", "restored", "undone", "failed restore", "stop", "missing disk", "recovery", "recovered", "given up", "recovery without its disk", "restarted", "refused restart"} {
				require.True(t, counts[outcome] > 0 || testing.Short(), "no step was of the kind %q", outcome)
			}
		})
	}
}

// A file is the operator's Compose file.
type file [roles]definition

// A revision is a file as the cluster assigns it.
type revision struct {
	file
	number   int
	consents [roles]project.Consent
}

// An operator also does what the cluster and the node's trials do.
type operator struct {
	*node
	random      *rand.Rand
	counts      map[string]int
	assigned    revision
	last        file // that was deployed
	snapshots   [roles][]snapshot
	displaced   [roles][]snapshot // by restores
	revisions   int
	habits      []int // the kinds of edits that it makes most, so that rare edits meet
	isDisturbed bool  // the last command was
	isOnTrial   bool  // a trial has been requested, and has not been seen to succeed
	wasDeleted  bool  // the group, at some time
}

// newOperator deploys the application, with one of the given sources for its database.
func newOperator(random *rand.Rand, counts map[string]int, sources ...string) *operator {
	n := &node{now: time.Unix(1e9, 0), disk: map[string]*directory{}, programs: map[string]program{}}
	o := &operator{node: n, random: random, counts: counts, habits: random.Perm(16)[:3]}
	for role, name := range []string{"db", "migrate", "app", "web", "proxy"} {
		o.last[role] = definition{name: name, role: role, version: 1, replicas: 1}
	}
	o.last[db].source, o.last[app].source, o.last[proxy].source = pick(o, sources...), "/srv/uploads", "/srv/uploads"
	o.last[migrate].needs = "db"
	o.begin()
	o.assigned = revision{file: o.last}
	o.check(o.try(context.Background(), o.request(o.assigned, spec.Trial, file{})) == nil, "the first deploy has failed")
	return o
}

func pick[T any](o *operator, choices ...T) T { return choices[o.random.IntN(len(choices))] }

func (o *operator) oneIn(n int) bool { return o.random.IntN(n) == 0 }

func (o *operator) note(kind string, details ...string) {
	o.counts[kind]++
	o.log(append([]string{kind}, details...)...)
}

func (o *operator) report(t *testing.T) {
	if o.violation == "" {
		return
	}
	var text strings.Builder
	end := slices.IndexFunc(o.history, func(words []string) bool { return words[0] == "VIOLATION" })
	for _, words := range o.history[max(0, end-100):end] {
		text.WriteString(strings.Join(words, " ") + "\n")
	}
	t.Fatalf("%s, after:\n%s", o.violation, &text)
}

func (o *operator) begin() {
	o.touched, o.down, o.irreversible = map[string]bool{}, map[string]bool{}, map[string]bool{}
	o.givenUp, o.isDisturbed = [roles]string{}, false
}

func (o *operator) step() {
	o.begin()
	switch n := o.random.IntN(100); {
	case n < 35:
		o.deploy()
	case n < 45:
		role := pick(o, db, app)
		for range pick(o, 1, 2, 4) {
			o.restore(role)
		}
	case n < 50:
		o.restart(pick(o, 0, time.Minute))
	case n < 53:
		o.stopAndStart()
	case n < 55:
		o.bootWithoutDisk()
	case n < 57:
		o.recover()
	case n < 62:
		o.note("clients")
		o.pass(time.Minute)
		o.serveClients()
	case n < 72:
		o.accident()
	case n < 86:
		o.repair()
	case n < 89:
		o.reboot()
	case n < 98:
		o.transfer()
	default:
		o.damageState()
	}
}

func (o *operator) executor() execute.Executor {
	o.deadline = o.now.Add(timeout)
	return execute.Executor{Host: o.node, Deadline: o.deadline, Savepoint: o.node}
}

func (o *operator) request(r revision, purpose spec.Purpose, before file) spec.Request {
	o.isOnTrial = o.isOnTrial || purpose == spec.Trial
	request := spec.Request{Purpose: purpose, Document: strconv.Itoa(r.number)}
	for role, d := range r.file {
		if d.name != "" {
			s := o.serviceOf(d)
			s.Consent = r.consents[role]
			s.Changed = d != before[role] || s.Once || s.Consent != project.Consent{}
			request.Services = append(request.Services, s)
		}
	}
	return request
}

// disturbed runs a command, and may interrupt it. It reports whether the command's process has crashed.
func (o *operator) disturbed(calls int, run func(context.Context)) (hasCrashed bool) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	o.countdown = 1 + o.random.IntN(calls)
	o.interruption = func() error {
		kind := pick(o, "crash", "crash", "engine error", "superseded", "accident meanwhile", "clients meanwhile")
		o.note(kind)
		o.isDisturbed = true
		switch kind {
		case "crash":
			o.hasCrashed = true
			cancel()
			return errCrashed
		case "engine error":
			return errEngine
		case "superseded":
			cancel()
		case "accident meanwhile":
			o.accident()
		default:
			o.serveClients()
		}
		return nil
	}
	if o.oneIn(2) {
		o.meanwhile = func() {
			if o.oneIn(3) {
				o.meanwhile, o.isDisturbed = nil, true
				o.restart(0)
			}
		}
	}
	run(ctx)
	hasCrashed = o.hasCrashed
	o.countdown, o.hasCrashed, o.meanwhile = 0, false, nil
	if hasCrashed && o.oneIn(3) {
		o.restart(0)
	}
	if hasCrashed && o.oneIn(2) { // the containers go on without it
		o.serveClients()
		o.accident()
	}
	return hasCrashed
}

func (o *operator) accident() {
	if len(o.boxes) == 0 {
		return
	}
	b := pick(o, o.boxes[0], pick(o, o.boxes...)) // a command depends most on the newest
	kind := pick(o, "exit", "docker rm")
	o.note(kind, b.Name)
	o.exit(b, 137)
	if kind == "docker rm" {
		o.delete(b)
	}
}

func (o *operator) converge(ctx context.Context, purpose spec.Purpose) error {
	_, err := o.executor().Converge(ctx, o.request(o.assigned, purpose, file{}))
	return err
}

// checkRuns is for the end of a command that nothing has disturbed. Only a migration may keep it from succeeding.
func (o *operator) checkRuns(what string, err error) {
	if o.isMigrating() || errors.As(err, new(decide.BusyError)) {
		return
	}
	o.pass(conversion)
	difference := o.difference(o.assigned.file, false)
	o.check(err == nil && difference == "", "after %s: %v; %s", what, err, difference)
}

func (o *operator) repair() {
	o.note("repair")
	o.disturbed(20, func(ctx context.Context) { _ = o.converge(ctx, spec.Recreate) }) // the next Recreate has to succeed
	o.checkRuns("a repair", o.converge(context.Background(), pick(o, spec.Repair, spec.Repair, spec.Boot)))
}

func (o *operator) reboot() {
	o.note("reboot")
	for _, b := range o.boxes {
		o.exit(b, 255)
	}
	o.disturbed(40, func(ctx context.Context) { _ = o.converge(ctx, spec.Boot) }) // its unit repeats it
	o.checkRuns("a boot", o.converge(context.Background(), spec.Boot))
}

func (o *operator) damageState() {
	o.note("damage")
	o.damage = errors.New("cannot read the record")
	before := slices.Clone(o.boxes)
	next, _ := o.edit()
	_, err := o.executor().Converge(context.Background(), o.request(next, pick(o, spec.Trial, spec.Revert, spec.Repair), file{}))
	o.check(errors.Is(err, o.damage) && slices.Equal(before, o.boxes) && len(o.touched) == 0, "a change goes on without its state: %v", err)
	o.damage = nil
}

func (o *operator) carryOut(ctx context.Context, r spec.Request, makePlan func(*state.Facts) (decide.Plan, error)) error {
	r.Purpose = spec.Repair
	facts, err := o.Observe(ctx, r)
	if err != nil {
		return err
	}
	p, err := makePlan(facts)
	if err != nil {
		return err
	}
	return o.executor().Run(ctx, facts, p)
}

// transfer backs up the data of a service, replaces it as a move to this node does, or begins a move that is then given up.
func (o *operator) transfer() {
	d := o.assigned.file[pick(o, db, app)]
	if d.name == "" || o.difference(o.assigned.file, true) != "" {
		return
	}
	b, kind := o.of(d.name)[0], pick(o, "backup", "backup", "arrival", "move")
	o.note(kind, d.name)
	accidents := o.counts["exit"]
	var err error
	o.disturbed(25, func(ctx context.Context) {
		err = o.carryOut(ctx, spec.Request{Services: []spec.Service{o.serviceOf(d)}}, func(f *state.Facts) (decide.Plan, error) {
			switch kind {
			case "backup":
				return decide.Pause(f, b.Mounts)
			case "move":
				return decide.Evict(f, b.Mounts, "move")
			}
			o.serial++
			o.disk["staged"] = &directory{records: 1, format: d.version, version: o.serial}
			return decide.Install(f, []state.Arrival{{Service: d.name, Place: b.Mounts[0], Location: b.location()}}, []state.Swap{{Staged: "staged", Path: b.location()}})
		})
	})
	o.check(err == nil || o.isDisturbed || o.isMigrating(), "the %s has failed: %v", kind, err)
	if err == nil && kind != "arrival" {
		err := o.converge(context.Background(), pick(o, spec.Repair, spec.Boot)) // a second command, during the copy
		if o.oneIn(2) {
			o.restart(0)
		}
		isAtRest := !slices.ContainsFunc(o.of(d.name), (*box).runs)
		o.check(err == nil && (isAtRest || o.isDisturbed), "the data is not at rest: %v", err)
	}
	if err == nil && kind == "backup" && !o.isDisturbed {
		o.save(b)
	}
	if o.journal != nil {
		o.disturbed(10, func(ctx context.Context) { _ = o.carryOut(ctx, spec.Request{}, decide.Release) }) // noded repeats it
		o.check(o.carryOut(context.Background(), spec.Request{}, decide.Release) == nil, "the journal cannot be finished")
	}
	o.check(len(o.hold.Services) == 0 || kind == "move", "the hold of a %s stays", kind)
	o.journal, o.hold = nil, project.Hold{}
	if kind == "backup" && !o.isDisturbed {
		o.checkRuns("a backup", nil)
	}
	if o.counts["exit"] == accidents { // by itself, noded starts nothing that has exited
		o.checkRuns("the "+kind, o.converge(context.Background(), spec.Recreate))
	}
}
