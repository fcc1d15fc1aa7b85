package apps

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// verbs has those of one history, in which they come in any order. The removal of a node ends it.
var verbs = []plan.Verb{
	plan.Deploy, plan.Deploy, plan.Deploy, plan.Deploy, plan.Deploy, plan.Deploy, plan.Rollback, plan.Rollback, plan.Rollback, plan.Restore, plan.Restore, plan.Restore, plan.Undo, plan.Undo, plan.Move, plan.Move, plan.Move,
	plan.Rename, plan.Stop, plan.Start, plan.Start, plan.Restart, plan.Scale, plan.Remove, plan.BackUp, plan.BackUp, plan.RunJob, plan.Rotate,
}

// TestAnyHistoryOfAnApplication gives each seed a new cluster, and one command after the other, or two at once.
// oracle_test.go has what it checks. To repeat a failure, set COREBOX_TEST_SEED to the number in the name of its subtest.
func TestAnyHistoryOfAnApplication(t *testing.T) {
	t.Parallel()
	histories := uint64(72) // about two minutes; a number, so that a fast host takes no other seeds than a slow one
	if testing.Short() {
		histories = 2
	}
	first, end := need.Seed(t), time.Now().Add(need.Time(t))
	var begun atomic.Uint64
	var workers sync.WaitGroup
	counts := &tally{counts: map[string]int{}}
	for range 3 { // a history often waits
		workers.Go(func() {
			for n := begun.Add(1); !t.Failed() && (n <= histories || time.Now().Before(end)); n = begun.Add(1) {
				seed := first + n - 1
				t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) { runHistory(t, seed, counts) })
			}
		})
	}
	workers.Wait()
	t.Log(counts.counts)
	if testing.Short() || t.Failed() {
		return
	}
	for _, verb := range append(slices.Clone(verbs), plan.RemoveNode) {
		require.Positive(t, counts.counts[string(verb)+" done"], "no %s has succeeded, so the run has not tested it", verb)
	}
}

type tally struct {
	sync.Mutex
	counts map[string]int
}

func (t *tally) add(kind string) {
	t.Lock()
	defer t.Unlock()
	t.counts[kind]++
}

// An operator has one application.
type operator struct {
	*cluster
	random *rand.Rand
	counts *tally
	log    []string

	name   string
	file   file  // what it has last run
	kept   []int // the rows that it has last had
	serial int   // makes values that it has never had
	// passwords are those that web has had.
	passwords []string
	// beforeRestore has the rows that an undo brings back, while no other revision has followed the restore.
	beforeRestore []int
	// displaced has them by APPLICATION/REVISION, for each restore that has succeeded on the node that had the data.
	displaced map[string][]int
}

// A step has one command, or two.
type step struct {
	commands []command
	// fault is "broken db", "broken web", "backups fail", "web fails its check", "node is down" or "node dies", which is after the plan.
	fault, node string
	// isNested runs the second command between the first's plan and its run, and not at the same time.
	isNested bool
}

func runHistory(t *testing.T, seed uint64, counts *tally) {
	o := &operator{cluster: newCluster(t), random: rand.New(rand.NewPCG(seed, 0)), counts: counts, name: "shop", file: firstFile(), serial: 1, displaced: map[string][]int{}}
	defer func() {
		if t.Failed() {
			t.Log("the steps:\n" + strings.Join(o.log, "\n"))
		}
	}()
	o.dataNode = pick(o.random, "", "n2")
	if seed%2 == 1 {
		o.setBackups()
		o.file.Repository = ""
	}
	o.take(step{commands: []command{{Intent: plan.Intent{Verb: plan.Deploy, Application: o.name}, file: new(o.file)}}})
	require.Equal(t, o.file, o.view().file)
	o.take(step{commands: []command{{Intent: plan.Intent{Verb: plan.BackUp, Application: o.name}}}})
	for _, at := range o.random.Perm(len(verbs)) {
		if o.view().Name == "" && !o.take(o.next(pick(o.random, plan.Deploy, plan.Rollback, plan.Restore))) {
			return
		}
		if !o.take(o.next(verbs[at])) {
			return
		}
	}
	o.take(step{commands: []command{{Intent: plan.Intent{Verb: plan.RemoveNode, Node: pick(o.random, nodeNames...), DryRun: o.chance(4)}, isNodectl: true}}})
}

func pick[T any](random *rand.Rand, all ...T) T { return all[random.IntN(len(all))] }

func (o *operator) chance(oneIn int) bool { return o.random.IntN(oneIn) == 0 }

func (o *operator) next(verb plan.Verb) step {
	s := step{commands: []command{o.command(verb)}, node: pick(o.random, nodeNames...)}
	switch {
	case o.chance(4):
		s.fault = pick(o.random, "broken db", "broken web", "broken web", "backups fail", "web fails its check", "node is down", "node dies")
	case o.chance(4):
		s.commands, s.isNested = append(s.commands, o.command(pick(o.random, verbs...))), o.chance(2)
	}
	return s
}

func (o *operator) command(verb plan.Verb) command {
	cmd := command{Intent: plan.Intent{Verb: verb, Application: o.name, DryRun: o.chance(10), NoBackup: o.chance(10)}, isNodectl: o.chance(3)}
	cmd.Yes = cmd.isNodectl
	if !cmd.isNodectl {
		cmd.answer = pick(o.random, "", "", "", "yes", "yes", "no")
		cmd.Yes = cmd.answer == "" && !o.chance(4)
	}
	o.serial++
	switch verb {
	case plan.Deploy:
		cmd.file = new(o.edit(o.edit(o.file)))
		if cmd.file.Volume != o.file.Volume && o.chance(2) {
			cmd.Overrides.EmptyVolumes = []string{"db"}
		} else if cmd.file.DB != o.file.DB && !cmd.isNodectl && o.chance(3) {
			cmd.Database = "db"
		}
	case plan.Rollback:
		if o.chance(2) {
			cmd.Revision = max(1, o.history(o.name).Latest().Number-o.random.IntN(5))
		}
	case plan.Restore:
		cmd.Restore.DataOnly, cmd.Node = o.chance(4), pick(o.random, "", "", "", pick(o.random, nodeNames...))
		if len(o.snapshots) > 0 && o.chance(2) {
			cmd.Restore.Snapshot = pick(o.random, o.snapshots...).ID[:8]
		}
		if o.view().Name == "" {
			cmd.file = new(o.file)
		}
	case plan.Undo:
		for _, revision := range o.history(o.name).Revisions {
			if strings.HasPrefix(revision.Note, "restore") && o.chance(3) {
				cmd.Revision = revision.Number
			}
		}
	case plan.Move:
		cmd.Node = pick(o.random, nodeNames...)
	case plan.Rename:
		cmd.file, cmd.NewName = new(o.file), fmt.Sprint("shop", o.serial)
	case plan.Stop, plan.Restart:
		cmd.Services = pick(o.random, nil, []string{"web"}, []string{"db"})
	case plan.Scale:
		cmd.Replicas = map[string]int{"web": o.random.IntN(4)}
	case plan.RunJob:
		cmd.Services = []string{"cron"}
	case plan.Rotate:
		cmd.Secret, cmd.isNodectl = "token", true
	}
	return cmd
}

func (o *operator) edit(f file) file {
	fresh := fmt.Sprint(o.serial)
	switch o.random.IntN(9) {
	case 0, 1:
		f.DB = fresh
	case 2:
		f.Web = fresh
	case 3:
		f.Migration = pick(o.random, "", fresh)
	case 4:
		f.Volume = pick(o.random, "data", "other")
	case 5:
		f.Repository = pick(o.random, "", "s3:one", "s3:one", "s3:two")
	case 6:
		f.Domain = pick(o.random, "", domains[0], domains[1])
	case 7:
		f.Port = pick(o.random, "", "8080", "9090")
	case 8:
		f.Password = "password" + fresh
	}
	return f
}

func (c *cluster) history(name string) rollout.Group { return c.histories()[name] }

func (c *cluster) histories() map[string]rollout.Group {
	cache, err := records.Load(c.t.Context(), c.store, true)
	require.NoError(c.t, err)
	return cache.Groups
}

// take takes a step and checks it. It returns false if the history cannot go on, because a node lags behind the store.
func (o *operator) take(s step) bool {
	o.locked(o.write)
	o.reset()
	r := result{step: s, before: o.view(), revisions: o.histories(), snapshots: slices.Clone(o.snapshots), jobs: o.jobs, outcomes: make([]outcome, len(s.commands))}
	if r.before.Owner == "" {
		r.before.Rows = o.kept
	} else {
		o.kept = r.before.Rows
	}
	o.log = append(o.log, fmt.Sprintf("%d: on %v", len(o.log), r.before))
	o.run(&r)
	isCurrent := o.settle()
	r.after = o.view()
	o.locked(func() { r.events = o.events })
	o.describe(r)
	o.check(r, isCurrent)
	if !isCurrent {
		if strings.HasPrefix(r.fault, "broken") && r.hasRun(plan.Move) {
			o.correct(r)
		}
		return false
	}

	if r.after.Name != "" {
		o.name, o.file, o.kept = r.after.Name, r.after.file, r.after.Rows
		o.passwords = append(o.passwords, r.after.Password)
	}
	if o.dataNode != "" && r.after.Owner != "" {
		o.dataNode = r.after.Owner
	}
	if r.effects > 0 {
		o.beforeRestore = nil
	}
	if cmd := s.commands[0]; cmd.Verb == plan.Restore && r.hasSucceeded() && r.before.Owner != "" {
		o.beforeRestore = r.before.Rows
	}
	if r.hasRun(plan.Restore, plan.Undo) && r.hasSucceeded() && r.before.Owner == r.after.Owner {
		o.displaced[fmt.Sprint(o.name, "/", o.history(o.name).Latest().Number)] = r.before.Rows
	}
	return true
}

// correct follows a move that has paused, because a revert would abandon rows. A corrected revision has to keep them.
func (o *operator) correct(r result) {
	o.reset()
	if o.dataNode != "" {
		o.dataNode = r.commands[0].Node
	}
	f := o.file
	f.Password = "corrected"
	f.Web = "0"
	o.succeed(command{Intent: plan.Intent{Verb: plan.Deploy, Application: o.name, Yes: true, NoBackup: true}, file: &f}) // db may run nowhere
	require.Equal(o.t, f, o.view().file)
	require.Empty(o.t, missing(slices.Concat(r.before.Rows, r.written), o.view().Rows))
	o.counts.add("paused")
}

// run gives the commands under the step's fault, and then ends that.
func (o *operator) run(r *result) {
	first := r.commands[0]
	switch r.fault {
	case "broken db", "broken web":
		o.locked(func() { o.broken = strings.TrimPrefix(r.fault, "broken ") })
	case "backups fail":
		o.locked(func() { o.backupsFail = true })
	case "node is down":
		o.powerOff(r.node)
	case "node dies":
		first.meanwhile = func() { o.powerOff(r.node) }
	case "web fails its check":
		first.meanwhile = func() {
			for _, name := range nodeNames {
				o.report(name, o.name, first.NewName)
			}
		}
	}
	r.working = o.view().Running
	var second sync.WaitGroup
	if len(r.commands) > 1 {
		run := func() { r.outcomes[1] = o.do(r.commands[1]) }
		first.meanwhile = sync.OnceFunc(run)
		if !r.isNested {
			first.meanwhile = nil
			second.Go(run)
		}
	}
	r.outcomes[0] = o.do(first)
	if r.isNested {
		first.meanwhile() // unless it has been called
	}
	second.Wait()
	r.atExit = o.view().Running
	for _, name := range slices.Sorted(maps.Keys(o.nodes)) {
		if o.nodes[name].isDown {
			o.boot(name)
		} else if r.fault == "web fails its check" {
			o.report(name)
		}
	}
	for _, seen := range r.outcomes {
		require.NotErrorIs(o.t, seen.err, context.DeadlineExceeded, "a command hangs: %+v\n%s", r.step, strings.Join(seen.output, "\n"))
	}
}

func (o *operator) describe(r result) {
	var text strings.Builder
	if r.fault != "" {
		fmt.Fprintf(&text, "\n  fault: %s (%s)", r.fault, r.node)
	}
	if len(r.commands) > 1 {
		fmt.Fprintf(&text, "\n  a pair; nested: %v", r.isNested)
		o.counts.add("pair")
	}
	for at, cmd := range r.commands {
		seen, kind := r.outcomes[at], "done"
		switch {
		case seen.isRefused:
			kind = "refused"
		case seen.err != nil:
			kind = "failed"
		case cmd.DryRun:
			kind = "shown"
		}
		o.counts.add(string(cmd.Verb) + " " + kind)
		fmt.Fprintf(&text, "\n  %s: %s, %v", cmd, kind, seen.err)
	}
	o.log[len(o.log)-1] += text.String()
}

// String leaves out the options that were not given.
func (cmd command) String() string {
	options := []string{
		fmt.Sprint("nodectl=", cmd.isNodectl), "answer=" + cmd.answer, fmt.Sprint("yes=", cmd.Yes), fmt.Sprint("dry-run=", cmd.DryRun),
		fmt.Sprint("no-backup=", cmd.NoBackup), fmt.Sprint("services=", cmd.Services), fmt.Sprint("revision=", cmd.Revision), "node=" + cmd.Node,
		fmt.Sprint("replicas=", cmd.Replicas), "snapshot=" + cmd.Restore.Snapshot, fmt.Sprint("data-only=", cmd.Restore.DataOnly),
		fmt.Sprint("empty-volumes=", cmd.Overrides.EmptyVolumes), "upgrade-database=" + cmd.Database, fmt.Sprint("file=", cmd.file),
	}
	options = slices.DeleteFunc(options, func(option string) bool {
		_, value, _ := strings.Cut(option, "=")
		return slices.Contains([]string{"", "false", "0", "[]", "map[]", "<nil>"}, value)
	})
	return strings.Join(slices.Insert(options, 0, string(cmd.Verb)), " ")
}

func TestAStartOnANodeThatIsDownNamesAnImageThatHasNotRunYet(t *testing.T) {
	o := &operator{cluster: newCluster(t), counts: &tally{counts: map[string]int{}}, name: "shop", file: firstFile(), displaced: map[string][]int{}}
	upgraded := firstFile()
	upgraded.DB = "2"
	for _, cmd := range []command{deploy(func(*file) {}), yes(plan.Intent{Verb: plan.Stop}), deploy(func(f *file) { *f = upgraded }), yes(plan.Intent{Verb: plan.Rollback, Revision: 2})} {
		o.take(step{commands: []command{cmd}})
	}
	start := yes(plan.Intent{Verb: plan.Start, NoBackup: true})
	o.take(step{commands: []command{start}, fault: "node is down", node: o.history("shop").Latest().Services[0].DataNode.Node})
	require.Equal(t, []string{"db"}, o.irreversible)
}
