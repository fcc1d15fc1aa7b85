package execute

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/condition"
)

// This file has the operations of a transaction. serving.go judges its services.

// returnPatience is how long the old version is kept closed while it starts. Its data is back by then, so to open is safe.
const returnPatience = 30 * time.Second

func (r *run) doOfTransaction(waits context.Context, op decide.Operation) error {
	ctx := context.WithoutCancel(waits)
	switch op := op.(type) {
	case decide.PrepareSavepoint:
		return cannotKeep(r.Savepoint.Prepare(waits, op.Places))
	case decide.Begin:
		return r.begin(ctx, op.Transaction)
	case decide.Drain:
		limited, cancel := context.WithTimeout(waits, r.plan.Transaction().Timeout)
		defer cancel()
		if err := r.Host.DrainEntrance(limited); err != nil {
			return err
		}
		r.noteOwnWork(ctx)
		return nil
	case decide.StopStores:
		return r.stopStores(ctx, op.Containers)
	case decide.Close:
		return r.Host.CloseEntrance(ctx)
	case decide.TakeSavepoint:
		return r.takeSavepoint(ctx)
	case decide.ResumeServers:
		return r.resumeServers(waits, op.Containers)
	case decide.Judge:
		return r.judge(waits)
	case decide.SetTransaction:
		return r.setTransaction(op.Transaction)
	case decide.Open:
		return r.Host.OpenEntrance(ctx)
	case decide.ReleaseSavepoint:
		return r.releaseSavepoint(op)
	case decide.RemoveRetired:
		err := r.removeRetired(ctx)
		if err != nil && r.plan.Purpose == spec.Boot { // the services have yet to start, and each boot tries again
			r.Host.Warnf("%v", err)
			return nil
		}
		return err
	case decide.Abort:
		return r.abort(ctx, op.Containers)
	case decide.RollBack:
		return r.rollBack(waits, op)
	}
	return fmt.Errorf("unknown operation %T", op)
}

func cannotKeep(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("cannot keep the data for a way back: %w; fix that, or go on without one with --no-backup", err)
}

// setTransaction fails for any purpose: what follows would be wrong after a crash.
func (r *run) setTransaction(t state.Transaction) error {
	next := r.record
	next.Transaction = t
	if err := r.Host.Save(next); err != nil {
		return err
	}
	r.record = next
	return nil
}

func (r *run) advance(step state.TransactionStep) error {
	t := r.record.Transaction
	t.Step = step
	return r.setTransaction(t)
}

func (r *run) begin(ctx context.Context, t state.Transaction) (err error) {
	t.Served, err = r.noteServed(ctx)
	if err != nil {
		return err
	}
	if err := r.Host.MarkBooted(state.TransactionMark); err != nil {
		return err
	}
	return r.setTransaction(t)
}

func (r *run) stopStores(ctx context.Context, stores state.Containers) error {
	for _, c := range stores {
		r.changed()
		if err := r.Host.StopStore(ctx, c, r.plan.Transaction().Timeout); err != nil {
			return fmt.Errorf("cannot stop service %s: %w", c.Service, err)
		}
	}
	return nil
}

func (r *run) takeSavepoint(ctx context.Context) error {
	if err := r.Savepoint.Seal(ctx); err != nil {
		return cannotKeep(err)
	}
	return r.advance(state.Trying)
}

func (r *run) releaseSavepoint(op decide.ReleaseSavepoint) error {
	err := r.Savepoint.Discard()
	if err != nil && !op.IsRequired { // the next transaction tries again
		r.Host.Warnf("cannot delete what was kept for the way back: %v", err)
		return nil
	}
	return err
}

// resumeServers leaves a server that does not come back to the verdict.
func (r *run) resumeServers(ctx context.Context, servers state.Containers) error {
	if err := r.resume(context.WithoutCancel(ctx), servers); err != nil {
		return err
	}
	wait := r.until(r.Host.Now().Add(patience), r.sleeper(ctx))
	for _, c := range servers {
		r.await(ctx, wait, func(status state.Status) condition.Finding {
			s, _ := r.plan.Find(c.Service)
			return r.lackOf(ctx, status, s).Finding
		})
	}
	return nil
}

func (r *run) newVerdict() *health.Verdict {
	return &health.Verdict{Request: r.plan.Request, Progress: r.progress}
}

// awaitVerdict returns what the new version lacks, or the zero value once all but some services work.
func (r *run) awaitVerdict(ctx context.Context, wait waiter, verdict *health.Verdict, except []string) condition.Finding {
	services := r.judged(except)
	names := lists.Map(services, func(s spec.Service) string { return s.Name })
	return r.await(ctx, wait, r.atRest(ctx, names, func(status state.Status) condition.Finding {
		r.noteLacks(status.Now, nil, except)
		lacks := r.lacks(ctx, status, services)
		r.noteLacks(status.Now, lacks, except)
		if f := verdict.Of(status, lacks); f.Problem != "" {
			return f
		}
		return r.judgeDatabases(ctx, status) // BEFORE a worker fetches anything into such a database
	}))
}

// failureOfVersion takes the result of awaitVerdict.
func (r *run) failureOfVersion(ctx context.Context, last condition.Finding) error {
	if last.Problem != "" && last.Want.Service == "" {
		return fmt.Errorf("the new version %s%s", last.Problem, last.Detail)
	}
	return about(last.Want.Service, r.failure(ctx, last.Want.Service, last))
}

func (r *run) judge(ctx context.Context) error {
	if err := r.failureOfVersion(ctx, r.awaitVerdict(ctx, r.sleeper(ctx), r.newVerdict(), nil)); err != nil {
		return err
	}
	if err := r.noteReady(r.Host.Now()); err != nil {
		return err
	}
	return r.advance(state.Passed)
}

func (r *run) abort(ctx context.Context, containers state.Containers) error {
	r.changed()
	if err := r.Host.SetHalted(true); err != nil { // the disk may be full, so rollBack tries again
		r.Host.Warnf("%v", err)
	}
	if err := r.Host.Abort(ctx, containers); err != nil {
		return err
	}
	return r.Savepoint.FreeReserves() // the engine needs space to remove them
}

func (r *run) putDataBack(ctx context.Context, op decide.RollBack) (way state.WayBack, err error) {
	if err := r.Host.SetHalted(true); err != nil {
		return way, err
	}
	for _, c := range op.Users { // or a journal of the failed version would meet the earlier file
		if err := r.Host.SettleJournals(ctx, c); err != nil {
			return way, err
		}
	}
	except := lists.FlatMap(op.Except, func(e state.Exchange) []string { return []string{e.Path, e.Staged} })
	way, err = r.Savepoint.RollBack(ctx, except)
	if err != nil {
		return way, err
	}
	if err := r.Host.NoteRollBack(r.facts); err != nil {
		return way, err
	}
	return way, r.Host.SetHalted(false)
}

func (r *run) rollBack(ctx context.Context, op decide.RollBack) error {
	way, err := r.putDataBack(ctx, op)
	if err != nil {
		return WayBackError{err}
	}
	if err := r.unretire(context.WithoutCancel(ctx)); err != nil {
		return WayBackError{err}
	}
	r.noteContacts(context.WithoutCancel(ctx))
	writers := r.record.Writers
	r.record.NoteRollBack(way)
	left := lists.Map(op.Except, func(e state.Exchange) string { return e.Path })
	r.record.Transaction.Return.LeftToRestore = append(r.record.Transaction.Return.LeftToRestore, left...)
	for location, history := range writers { // if the restore fails, this data returns as the failed version has left it
		if (state.Restore{Exchanges: op.Except}).Covers(location) {
			r.record.Writers[location] = history
		}
	}
	return r.Host.Save(r.record)
}

// A WayBackError says why the data of a failed transaction is not back yet.
type WayBackError struct{ Cause error }

func (e WayBackError) Error() string {
	return "cannot put the data back, without which the application stays closed: " + e.Cause.Error()
}

func (e WayBackError) Unwrap() error { return e.Cause }

// noteContacts comes BEFORE the old version starts, which may connect to the same servers.
func (r *run) noteContacts(ctx context.Context) {
	contacts, err := r.Host.Contacts(ctx)
	if err != nil { // that must not keep the application closed
		r.Host.Warnf("%v", err)
		contacts.IsIncomplete = true
	}
	r.record.Transaction.Return.Contacts = contacts
}

// reopen ends a transaction whose data is back, however the start of the old version has gone.
func (e Executor) reopen(ctx context.Context, request spec.Request) error {
	record, err := e.Host.Load()
	if err != nil || !record.Transaction.IsOpen() {
		return err
	}
	r := e.watch(request, record)
	verdict := health.Verdict{Request: r.plan.Request, Progress: &health.Progress{}}
	wait := r.until(r.Host.Now().Add(returnPatience), r.sleeper(ctx))
	end := r.record.Transaction
	last := r.await(ctx, wait, func(status state.Status) condition.Finding {
		end.Return.Replaced = r.replacedServices(status)
		return verdict.Of(status, r.lacks(ctx, status, r.judged(nil)))
	})
	end.Return.Lack = health.Sentence(condition.Finding{Want: last.Want, Problem: last.Problem})
	end.Step, end.Served, end.Before, end.Old = state.Undone, nil, nil, nil
	return r.doAll(ctx, []decide.Operation{decide.Open{}, decide.ReleaseSavepoint{}, decide.SetTransaction{Transaction: end}})
}

// followProgress makes the deadline follow the work of the new version.
func (r *run) followProgress(waits context.Context) {
	r.progress = &health.Progress{Transaction: r.plan.Transaction(), Began: r.Host.Now()}
	r.activity, r.Deadline = map[string]state.Activity{}, r.progress.Deadline()
	r.Host = hookWatcher{r.Host, r, waits}
}

// renewDeadline follows a finished update, so that a long migration does not use up the time of the services after it.
func (r *run) renewDeadline() {
	if r.progress != nil {
		r.progress.Renew(r.Host.Now())
		r.Deadline = r.progress.Deadline()
	}
}

// A hookWatcher is the host of a transaction's trial. A pre_start hook is a migration like any other: it gets time while it works,
// and must not keep the application closed when it hangs.
type hookWatcher struct {
	Host
	run   *run
	waits context.Context
}

func (h hookWatcher) Start(ctx context.Context, c *state.Container) error {
	if s, isWanted := h.run.plan.Find(c.Service); !isWanted || !s.HasPreStart() {
		return h.Host.Start(ctx, c)
	}
	ctx, removeHook := context.WithCancel(ctx)
	defer removeHook()
	result := make(chan error, 1)
	go func() { result <- h.Host.Start(ctx, c) }()
	wait := h.run.sleeper(h.waits)
	for len(result) == 0 {
		if wait() {
			continue
		}
		removeHook()
		if err := <-result; err == nil || h.waits.Err() != nil {
			return err
		}
		return errors.New("its pre_start hook has not ended in time; if it only needs longer, raise --timeout")
	}
	h.run.changed() // a sample may have looked before the start
	return <-result
}
