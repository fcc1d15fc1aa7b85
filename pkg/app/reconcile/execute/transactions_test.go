package execute_test

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A gate is the model's entrance and savepoint.
type gate struct {
	isHalted    bool
	isClosed    bool
	isMarked    bool     // in this boot
	workers     []string // the services that listen on nothing
	sockets     map[string][]spec.MountedPlace
	activity    func(*box) state.Activity
	onDiscard   func() error
	hasNoBackup bool // the destination is down

	unchecked   []string        // the services without a health check, whose images declare a port
	isBlocked   func(*box) bool // whether a container waits for something
	crashWrites bool            // a run that has crashed has changed the data
	contacts    entrance.Contacts
	unmounted   map[string]string // by service, where its data in no mount is kept
	retired     []*box

	strayDatabases map[string]string // by service, a new one in its container
	fills          int               // how often a container has got the files of its predecessor

	rewritesAfter time.Duration   // the run after a crash writes to the same files
	isLogging     bool            // some file of the data changes all the time
	isFollower    func(*box) bool // whether a replica leaves its port to the leader
	keepsRetired  bool            // the engine cannot remove them

	output        func(*box) string // at each look
	wait          entrance.Wait
	isAskedToOpen bool
	drainedAt     time.Time

	paths        []string
	sealed       map[string]directory
	acknowledged [roles]int
	sealedAt     [roles]int // acknowledged
}

func (n *node) DrainEntrance(context.Context) error {
	n.drainedAt = n.now
	return n.call()
}

func (n *node) CloseEntrance(context.Context) error { return n.change(func() { n.isClosed = true }) }
func (n *node) OpenEntrance(context.Context) error {
	return n.change(func() { n.isClosed, n.isHalted = false, false })
}

func (n *node) SetHalted(isHalted bool) error { return n.change(func() { n.isHalted = isHalted }) }

func (n *node) SettleJournals(context.Context, *state.Container) error { return n.call() }

func (n *node) StopStore(ctx context.Context, c *state.Container, _ time.Duration) error {
	n.log("stop with patience", c.Service)
	return n.Stop(ctx, c)
}

func (n *node) Activity(_ context.Context, c *state.Container) (a state.Activity, err error) {
	if b := n.find(c.ID); b != nil && n.activity != nil {
		a = n.activity(b)
	}
	return a, n.call()
}

func (n *node) Abort(_ context.Context, containers state.Containers) error {
	for _, c := range containers {
		if err := n.onBox("abort", c, func(b *box) { n.exit(b, 137) }); err != nil {
			return err
		}
	}
	return nil
}

func (n *node) entranceFacts(status state.Status) state.EntranceFacts {
	facts := state.EntranceFacts{IsClosed: n.isClosed, HasRebooted: !n.isMarked, Sockets: n.sockets}
	for _, c := range status.Containers {
		if sockets, _ := n.Sockets(context.Background(), c); sockets.IsServer() {
			facts.Servers = append(facts.Servers, c.Service)
		}
	}
	return facts
}

func (n *node) Prepare(_ context.Context, places []spec.MountedPlace) error {
	return n.change(func() {
		n.paths, n.sealed = nil, nil
		for _, p := range places {
			n.paths = append(n.paths, p.Path)
		}
	})
}

func (n *node) Seal(context.Context) error {
	return n.change(func() {
		n.check(n.isClosed, "the savepoint is taken while clients get in")
		n.check(len(n.where(func(b *box) bool { return b.writes() && b.runs() })) == 0, "the savepoint is taken under a writer")
		n.sealed, n.sealedAt = map[string]directory{}, n.acknowledged
		for _, name := range n.paths {
			n.sealed[name] = *n.disk[name]
		}
	})
}

func (n *node) RollBack(_ context.Context, except []string) (way state.WayBack, err error) {
	n.check(n.sealed != nil, "there is no savepoint to go back to")
	for _, name := range state.Without(n.paths, func(name string) bool { return slices.Contains(except, name) }) {
		if n.hasNoBackup {
			return way, errors.New("the destination is down")
		}
		err := n.change(func() {
			n.check(n.acknowledged == n.sealedAt, "an acknowledged record is rolled back")
			n.check(n.isHalted && len(n.where(func(b *box) bool { return b.location() == name && b.runs() })) == 0, "%s is rolled back under a container that may run", name)
			*n.disk[name] = n.sealed[name]
		})
		if err != nil {
			return way, err
		}
	}
	return state.WayBack{Leftovers: []string{"/srv/db.rejected"}}, nil
}

func (n *node) FreeReserves() error {
	n.check(len(n.where(func(b *box) bool { return slices.Contains(n.paths, b.location()) && b.runs() })) == 0, "the failed version can take the reserve")
	return nil
}

func (n *node) Discard() error {
	if n.onDiscard != nil {
		return n.onDiscard()
	}
	return n.change(func() { n.sealed = nil })
}

// An upgrade is one deploy that is a transaction.
type upgrade struct {
	*operator
	next  revision
	trial spec.Request
}

func (o *operator) upgrade(edit func(*file)) upgrade {
	o.revisions++
	u := upgrade{operator: o, next: revision{file: o.assigned.file, number: o.revisions}}
	edit(&u.next.file)
	u.trial = o.request(u.next, spec.Trial, o.assigned.file)
	for i := range u.trial.Services {
		u.trial.Services[i].Limits.Transaction = project.Transaction{Node: "n1", Revision: u.next.number, Timeout: timeout}
	}
	return u
}

func (u upgrade) try(ctx context.Context) error {
	u.pass(time.Millisecond)
	u.mayMigrate = true
	defer func() { u.mayMigrate = false }()
	_, err := u.executor().Converge(ctx, u.trial)
	return err
}

// end is what the node does outside a trial, with the assignment that it has confirmed.
func (u upgrade) end(ctx context.Context, isConfirmed bool, purpose spec.Purpose) error {
	request := u.request(u.assigned, purpose, u.assigned.file)
	if isConfirmed {
		request = u.trial
		request.Purpose = purpose
	}
	_, err := u.executor().Converge(ctx, request)
	return err
}

func (n *node) cutPower() {
	n.log("power cut")
	for _, b := range n.boxes {
		n.exit(b, 255)
	}
	n.isMarked = false
}

// interrupted runs a command while clients keep trying. The command may be killed, alone or with its node.
func (u upgrade) interrupted(calls int, run func(context.Context) error) (hasCrashed bool, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	fate, left := pick(u.operator, "none", "kill", "power cut", "power cut", "engine error", "superseded"), 1+u.random.IntN(calls)
	u.countdown = 1
	u.interruption = func() error {
		u.serveClients()
		u.countdown, left = 1, left-1
		if left != 0 || fate == "none" {
			return nil
		}
		u.note(fate)
		u.isDisturbed = true
		if fate == "engine error" {
			return errEngine
		}
		cancel()
		u.hasCrashed = fate != "superseded"
		if u.hasCrashed {
			return errCrashed
		}
		return nil
	}
	err = run(ctx)
	hasCrashed = u.hasCrashed
	u.countdown, u.hasCrashed = 0, false
	if hasCrashed && fate == "power cut" {
		u.cutPower()
	}
	return hasCrashed, err
}

func (u upgrade) run() (isConfirmed bool) {
	hasCrashed, err := u.interrupted(150, u.try)
	if hasCrashed && u.oneIn(3) && !u.isMarked { // the boot comes before the turn
		u.check(u.end(context.Background(), false, spec.Boot) == nil, "a boot has failed")
		u.serveClients()
	}
	if hasCrashed && u.oneIn(2) {
		u.note("resumed")
		hasCrashed, err = false, u.try(context.Background())
	}
	isConfirmed = err == nil && !hasCrashed && !u.oneIn(8) // or the node is cut off from the store
	u.isDisturbed = u.isDisturbed || err == nil && !isConfirmed
	purpose := map[bool]spec.Purpose{true: spec.Recreate, false: spec.Revert}[isConfirmed]
	for range 2 {
		hasCrashed, err = u.interrupted(60, func(ctx context.Context) error { return u.end(ctx, isConfirmed, purpose) })
		if !hasCrashed && err == nil {
			break
		}
		purpose = pick(u.operator, spec.Boot, spec.Recreate)
	}
	if u.isDisturbed {
		u.check(u.end(context.Background(), isConfirmed, spec.Boot) == nil, "the transaction cannot be ended")
	}
	return isConfirmed
}

func TestAnyUpgradeEndsOnOneVersionWithEveryAcknowledgedRecord(t *testing.T) {
	seed, counts := need.Seed(t), map[string]int{}
	histories := 300
	if testing.Short() {
		histories = 40
	}
	for history := range histories {
		o := newOperator(rand.New(rand.NewPCG(seed, uint64(history))), counts, secondDisk)
		o.workers = pick(o, nil, []string{"proxy"})
		o.serveClients()
		for range 3 {
			o.begin()
			flaw := pick(o, sound, sound, typo, crashes, sick)
			u := o.upgrade(func(f *file) {
				d := &f[pick(o, db, app)]
				d.version, d.setting = min(d.version+1, strictVersion-1), o.revisions
				f[pick(o, d.role, d.role, web)].flaw = flaw
			})
			o.log("upgrade", strconv.Itoa(int(flaw)))
			before := o.ids()
			isConfirmed := u.run()
			o.check(len(o.retired) == 0 && (isConfirmed || slices.Equal(before, o.ids())), "the old containers are not back, or not gone")
			o.check(isConfirmed == (flaw == sound) || o.isDisturbed && !isConfirmed, "an upgrade with the flaw %d is confirmed: %v", flaw, isConfirmed)
			o.note("confirmed " + strconv.FormatBool(isConfirmed))
			if isConfirmed {
				o.assigned = u.next
			}
			o.pass(conversion)
			difference := o.difference(o.assigned.file, true)
			o.check(difference == "", "after the upgrade, %s", difference)
			o.check(!o.isClosed && (o.sealed == nil || o.isDisturbed) && !o.record.Transaction.IsOpen(), "the transaction has not ended")
			for _, b := range o.where((*box).writes) {
				d := o.disk[b.location()]
				o.check(d.records+b.unsaved == o.acknowledged[b.role] && d.format <= b.format(), "%s has other records than were acknowledged", b.Name)
			}
			o.report(t)
			o.serveClients()
		}
	}
	for _, outcome := range []string{"confirmed true", "confirmed false", "resumed", "kill", "power cut", "superseded"} {
		require.Positive(t, counts[outcome], outcome)
	}
}

func newUpgrade(t *testing.T, edit func(*file)) upgrade {
	s := newStoryOn(t, secondDisk)
	s.serveClients()
	return s.upgrade(edit)
}

func sickDatabase(f *file) { f[db].version, f[db].flaw = 2, sick }

func TestAMigrationGetsTimeWhileItWorks(t *testing.T) {
	const duration = 10 * timeout
	slow := func(f *file) { f[db].version, f[migrate].duration = 2, duration }
	u := newUpgrade(t, slow)
	u.activity = func(b *box) state.Activity {
		return state.Activity{Bytes: uint64(u.now.Sub(b.StartedAt).Seconds()) << 20}
	}
	require.NoError(t, u.try(t.Context()))

	u = newUpgrade(t, slow)
	began := u.now
	require.ErrorContains(t, u.try(t.Context()), "service migrate has not completed in time; if it only needs longer, raise --timeout")
	require.Less(t, u.now.Sub(began), 2*timeout)
}

func TestANewImageWhoseSiteFailsGoesBackWithItsData(t *testing.T) {
	s := newStoryOn(t, secondDisk)
	s.page = func(*box) project.Status { return http.StatusOK }
	s.mustDeploy(app, func(d *definition) { d.domain = "shop.test" })
	s.serveClients()
	s.page = func(b *box) project.Status { return map[int]project.Status{1: 200, 2: 500}[b.format()] }
	u, began := s.upgrade(func(f *file) { f[app].version = 2 }), s.now
	require.ErrorContains(t, u.try(t.Context()), "service app responds with 500 for https://shop.test")
	require.Less(t, s.now.Sub(began), timeout)
	notes, err := s.goBack()
	require.NoError(t, err)
	require.Empty(t, notes)
	require.Equal(t, 1, s.disk["/srv/uploads"].format)
	require.Contains(t, s.record.Transaction.Outcome(), "appctl leftovers")
}

func TestAWorkerRestsUntilTheEnd(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[db].version = 2 })
	u.workers = []string{"proxy"}
	server := u.of("web")[0].start
	require.NoError(t, u.try(t.Context()))
	require.True(t, u.isClosed, "only the confirmation opens")
	require.False(t, u.of("proxy")[0].runs())
	require.Equal(t, server, u.of("web")[0].start)
	require.NoError(t, u.end(t.Context(), true, spec.Recreate))
	require.True(t, u.of("proxy")[0].runs())
}

func TestAnUpgradeIsNotTakenUpAfterAPowerCut(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[db].version = 2 })
	u.meanwhile = func() { u.hasCrashed = u.record.Transaction.Step == state.Trying }
	require.Error(t, u.try(t.Context()))
	u.meanwhile, u.hasCrashed = nil, false
	u.cutPower()
	require.ErrorContains(t, u.try(t.Context()), "because its node was interrupted")
	require.NoError(t, u.end(t.Context(), false, spec.Boot))
	require.ErrorContains(t, u.try(t.Context()), "the old version is back with its data")
	require.NoError(t, u.upgrade(func(f *file) { f[db].version = 2 }).try(t.Context()), "the next deploy")
}

func TestNothingStartsOrOpensUntilTheDataIsBack(t *testing.T) {
	u := newUpgrade(t, sickDatabase)
	require.Error(t, u.try(t.Context()))
	u.hasNoBackup = true
	for _, purpose := range []spec.Purpose{spec.Revert, spec.Boot, spec.Repair} {
		require.ErrorContains(t, u.end(t.Context(), false, purpose), "stays closed")
		require.True(t, u.isClosed)
		require.Empty(t, u.of("db"))
	}
	require.ErrorContains(t, story{u.operator, t}.restartService("web", false, 0), "closed for an upgrade")
	next := u.upgrade(func(f *file) { f[db].version = 3 })
	require.ErrorContains(t, next.try(t.Context()), "--downgrade db")

	request := u.request(next.next, spec.Trial, u.assigned.file)
	request.Services[db].Consent = project.Consent{Downgrade: true, Revision: next.next.number}
	require.NoError(t, u.operator.try(t.Context(), request))
	require.False(t, u.isClosed)
}

func TestAnApplicationWithoutATransactionIsOpened(t *testing.T) {
	u := newUpgrade(t, sickDatabase)
	require.Error(t, u.try(t.Context()))
	u.record.Transaction = state.Transaction{} // as an earlier release leaves it
	require.NoError(t, u.end(t.Context(), false, spec.Boot))
	require.False(t, u.isClosed)
	require.Equal(t, 2, u.disk[secondDisk].format)
}

func TestANodeRefusesATransactionThatHasGotAnotherWriter(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[db].version = 2 })
	u.strangers = state.Containers{{Name: "sftp", IsActive: true, Mounts: []spec.MountedPlace{placeAt("/home", "/srv")}}}
	require.ErrorContains(t, u.try(t.Context()), "with the container sftp, so a failed upgrade could not go back")
	require.False(t, u.isClosed)
	at := slices.IndexFunc(u.preview(u.trial).Steps, func(line project.PlannedStep) bool { return line.Step.OtherWriters != "" })
	require.GreaterOrEqual(t, at, 0)
}

func TestARollbackIsNotRefusedForWhatTheNewVersionHasWritten(t *testing.T) {
	u := newUpgrade(t, sickDatabase)
	require.Error(t, u.try(t.Context()))
	back := u.request(u.assigned, spec.Trial, u.next.file)
	back.Services[db].Limits.IsReturning = true
	require.NoError(t, u.preview(back).Refusal())
	u.hasNoBackup = true
	require.Error(t, u.end(t.Context(), false, spec.Revert))
	require.ErrorContains(t, u.preview(back).Refusal(), "--no-backup --downgrade db")
}

func TestAReadOnlyMountOfASocketIsAnotherWriter(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[db].version = 2 })
	shared := placeAt("/run/postgresql", "/run/postgresql")
	u.sockets = map[string][]spec.MountedPlace{"db": {shared}}
	shared.ReadOnly = true
	u.strangers = state.Containers{{Name: "wiki", IsActive: true, Mounts: []spec.MountedPlace{shared}}}
	require.ErrorContains(t, u.try(t.Context()), "through which the container wiki can write")
	require.False(t, u.isClosed)
}

func TestADatabaseStopsAfterAClientThatDoesNotNameIt(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[app].version = 2 })
	services := u.trial.Services
	services[db], services[app] = services[app], services[db]
	services[migrate], services[proxy] = services[proxy], services[migrate]
	u.countdown = 1
	u.interruption = func() error {
		u.countdown = 1
		for _, client := range u.of("app") {
			require.False(t, client.runs() && !u.of("db")[0].runs(), "the database has stopped first")
		}
		return nil
	}
	require.NoError(t, u.try(t.Context()))
	u.countdown = 0
}

func TestANewWorkerTakesNoJobFromAQueueInMemoryUntilTheRestWorks(t *testing.T) {
	for _, flaw := range []flaw{sound, sick} {
		s := newStoryOn(t, secondDisk)
		s.mustDeploy(proxy, func(d *definition) { d.name = "redis" })
		s.serveClients()
		s.workers = []string{"web"}
		u := s.upgrade(func(f *file) { f[app].version, f[app].flaw, f[web].setting = 2, flaw, 1 })
		err := u.try(t.Context())
		require.Equal(t, flaw == sound, err == nil, err)
		require.Equal(t, flaw == sound, u.of("web")[0].runs())
	}
}

func TestALongMigrationLeavesTheNextServiceItsTime(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[db].setting, f[migrate].duration, f[web].version = 1, timeout-conversion/2, 2 })
	require.NoError(t, u.try(t.Context()))
}

// A hookedNode has a pre_start hook of the service app that never ends.
type hookedNode struct{ *node }

func (n hookedNode) Start(ctx context.Context, c *state.Container) error {
	if c.Service != "app" {
		return n.node.Start(ctx, c)
	}
	<-ctx.Done()
	return ctx.Err()
}

func TestAHookThatHangsFailsTheUpgrade(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[app].version = 2 })
	hooked := *u.trial.Services[app].Service
	hooked.Definition = project.Definition{"pre_start": json.RawMessage(`[{"command": ["migrate"]}]`)}
	u.trial.Services[app].Service = &hooked
	executor, began := u.executor(), u.now
	executor.Host, u.mayMigrate = hookedNode{u.node}, true
	_, err := executor.Converge(t.Context(), u.trial)
	require.ErrorContains(t, err, "its pre_start hook has not ended in time")
	require.Less(t, u.now.Sub(began), 2*timeout)
	require.NoError(t, u.end(t.Context(), false, spec.Revert))
	require.False(t, u.isClosed)
}

func TestAnUnchangedRedisThatSavesNothingKeepsRunning(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[app].version = 2 })
	cache := *u.trial.Services[db].Service
	cache.Definition = project.Definition{"command": json.RawMessage(`["redis-server", "--save", ""]`)}
	u.trial.Services[db].Service = &cache
	u.of("db")[0].role = proxy // which writes to no disk
	start := u.of("db")[0].start
	require.NoError(t, u.try(t.Context()))
	require.Equal(t, start, u.of("db")[0].start)
}

func TestASavepointThatCannotBeDeletedHoldsUpNoBoot(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[db].version = 2 })
	require.NoError(t, u.try(t.Context()))
	u.onDiscard = func() error { return errors.New("read-only file system") }
	u.cutPower()
	require.NoError(t, u.end(t.Context(), true, spec.Boot))
	require.True(t, u.of("db")[0].runs())
}

func TestADeployFollowsARollbackThatWasKilledAfterItHadOpened(t *testing.T) {
	u := newUpgrade(t, sickDatabase)
	require.Error(t, u.try(t.Context()))
	u.onDiscard = func() error {
		u.hasCrashed = true
		return errCrashed
	}
	require.Error(t, u.end(t.Context(), false, spec.Revert))
	u.onDiscard, u.hasCrashed = nil, false
	u.serveClients()
	require.NoError(t, u.upgrade(func(f *file) { f[db].version = 2 }).try(t.Context()))
}

func TestDataThatIsNotBackNeitherMovesNorLosesItsServices(t *testing.T) {
	u := newUpgrade(t, sickDatabase)
	require.Error(t, u.try(t.Context()))
	u.hasNoBackup = true
	require.Error(t, u.end(t.Context(), false, spec.Revert))
	require.ErrorContains(t, u.preview(spec.Request{Purpose: spec.Trial}).Refusal(), "has gone back")
}

func TestThePlanOfARollbackDoesNotWaitForTheMigrationThatItEnds(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[db].version, f[migrate].duration = 2, 20*timeout })
	require.Error(t, u.try(t.Context()))
	require.True(t, u.of("migrate")[0].runs())
	for _, problem := range u.preview(u.request(u.assigned, spec.Trial, u.next.file)).Problems {
		require.NotContains(t, problem.Text, "still migrating")
	}
}

func TestAnUnchangedWriterKeepsItsContainerAndGetsTimeToSave(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[app].version, f[app].flaw = 2, crashes })
	before := u.of("db")[0].ID
	require.Error(t, u.try(t.Context()))
	require.NoError(t, u.end(t.Context(), false, spec.Revert))
	require.Equal(t, before, u.of("db")[0].ID)
	require.True(t, u.of("db")[0].runs())
	require.Contains(t, u.history, []string{"stop with patience", "db"})
}
