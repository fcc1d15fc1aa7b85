package execute_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/execute"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// restart restarts any service, as an operator or a new secret does. It may come in the middle of another command,
// and is then no part of what that command has done.
func (o *operator) restart(patience time.Duration) {
	if len(o.boxes) == 0 || o.hasCrashed {
		return
	}
	outer := o.oracle
	countdown, meanwhile := o.countdown, o.meanwhile
	o.countdown, o.meanwhile, o.agreed = 0, nil, nil
	o.touched, o.down, o.irreversible = map[string]bool{}, map[string]bool{}, map[string]bool{}
	defer func() {
		o.countdown, o.meanwhile, o.agreed = countdown, meanwhile, outer.agreed
		o.touched, o.down, o.irreversible, o.mayMigrate = outer.touched, outer.down, outer.irreversible, outer.mayMigrate
	}()
	service, isForSecret := pick(o, o.boxes[0], pick(o, o.boxes...)).Service, o.oneIn(3)
	o.mayMigrate = !isForSecret // an operator may ask for another run of a migration
	own := o.of(service)
	// A first import may outlast its deploy.
	mayBeRefused := o.hold.Has(service) || slices.ContainsFunc(own, func(b *box) bool { return !b.HasStarted }) ||
		slices.ContainsFunc(o.boxes, func(b *box) bool {
			return b.runs() && (b.role == migrate || !b.hasPassed && (o.now.Before(b.deadline) || b.writes()))
		})
	// The model's restores end as if their command had died, so only a later trial makes them final.
	hasRestored := slices.ContainsFunc(o.displaced[:], func(all []snapshot) bool { return len(all) > 0 })
	if own[0].role == migrate && (o.isOnTrial || o.restoring != nil || hasRestored) {
		mayBeRefused = true
	}
	runs := o.starts
	o.log("restart", service)
	err := o.restartService(service, isForSecret, patience)
	switch {
	case err == nil:
		o.note("restarted")
		isLeftOut := func(b *box) bool { return b.runs() && b.start <= runs && b.role != migrate }
		o.check(!slices.ContainsFunc(own, isLeftOut), "a restart has succeeded without restarting %s", service)
	case errors.As(err, new(decide.BusyError)):
		o.note("refused restart")
		o.check(mayBeRefused, "a restart is refused although nothing is in the way: %v", err)
		o.check(len(o.touched) == 0, "a refused restart has changed %v", o.touched)
	default:
		o.check(slices.ContainsFunc(own, func(b *box) bool { return b.flaw == typo }), "a restart has failed: %v", err)
	}
}

func (o *operator) restartService(service string, isForSecret bool, patience time.Duration) error {
	r := project.Restart{SkipsIdle: isForSecret}
	for _, b := range o.of(service) {
		r.Containers = append(r.Containers, b.Name)
	}
	e := execute.Executor{Host: o.node, Deadline: o.now.Add(patience)}
	return e.Restart(context.Background(), o.request(o.assigned, spec.Repair, file{}), r)
}

// A story is one sequence of commands, without accidents.
type story struct {
	*operator
	t *testing.T
}

// newStory begins with an application that runs, and whose database has a record.
func newStory(t *testing.T) story {
	s := newStoryOn(t, "data")
	s.serveClients()
	return s
}

// newStoryOn begins with a database whose data is in a source, and still empty.
func newStoryOn(t *testing.T, source string) story {
	s := story{newOperator(rand.New(rand.NewPCG(1, 2)), map[string]int{}, source), t}
	t.Cleanup(func() { s.report(t) })
	return s
}

// next returns the request for a revision that has another definition of one service.
func (s story) next(role int, edit func(*definition)) (revision, spec.Request) {
	s.revisions++
	r := revision{file: s.assigned.file, number: s.revisions}
	edit(&r.file[role])
	return r, s.request(r, spec.Trial, s.assigned.file)
}

func (s story) mustDeploy(role int, edit func(*definition)) {
	r, request := s.next(role, edit)
	require.NoError(s.t, s.try(s.t.Context(), request))
	s.assigned = r
}

func (s story) goBack() ([]string, error) {
	return s.executor().Revert(s.t.Context(), s.request(s.assigned, spec.Revert, file{}))
}

func TestARestartWaitsForAConversionAndLeavesTheOtherServicesFree(t *testing.T) {
	s := newStory(t)
	s.meanwhile = func() {
		if s.of("db")[0].format() != 2 {
			return
		}
		s.meanwhile = nil
		require.ErrorContains(t, s.restartService("db", false, 0), "cut it short with 'docker stop db-1'")
		require.NoError(t, s.restartService("web", false, 0))
		converting := s.of("db")[0].start
		require.NoError(t, s.restartService("db", true, time.Minute))
		require.Greater(t, s.of("db")[0].start, converting)
	}
	s.mustDeploy(db, func(d *definition) { d.version = 2 })
	require.Nil(t, s.meanwhile)
}

func TestARestartNamesTheHoldThatIsInItsWay(t *testing.T) {
	s := newStory(t)
	for move, want := range map[string]string{"": "systemctl stop 'backup-shop.*.service'", "id": "interrupt 'appctl move'"} {
		s.hold = project.Hold{Services: []string{"db"}, Move: move}
		require.ErrorContains(t, s.restartService("db", false, time.Minute), want)
		require.NoError(t, s.restartService("web", false, 0))
	}
}

func TestARestartWorksWithoutTheRecord(t *testing.T) {
	s := newStory(t)
	s.damage = errors.New("cannot read the record")
	before := s.starts
	require.NoError(t, s.restartService("db", false, 0))
	require.Equal(t, before+1, s.starts)
}

func TestANewSecretStartsWhatHasCrashedAndNotWhatWasStopped(t *testing.T) {
	s := newStory(t)
	for code, starts := range map[int]bool{1: true, 143: false} {
		require.NoError(t, s.restartService("web", false, 0))
		s.exit(s.of("web")[0], code)
		require.NoError(t, s.restartService("web", true, 0))
		require.Equal(t, starts, s.of("web")[0].runs())
	}
}
