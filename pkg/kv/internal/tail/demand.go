package tail

import "context"

// A Demand asks whoever ships a tail for a snapshot now. It must get exactly one Answer.
type Demand struct{ result chan outcome }

type outcome struct {
	revision int64
	err      error
}

// Answer gives the revision of the stored snapshot, or why there is none. It does not wait.
func (d Demand) Answer(revision int64, err error) { d.result <- outcome{revision, err} }

// Demands is for the shipper.
func (t *Tail) Demands() <-chan Demand { return t.demands }

// Demand waits until a new snapshot has been stored, and returns its revision.
func (t *Tail) Demand(ctx context.Context) (int64, error) {
	d := Demand{make(chan outcome, 1)}
	select {
	case t.demands <- d:
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
	select {
	case done := <-d.result:
		return done.revision, done.err
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
}
