package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"

	"filippo.io/age"

	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
	"github.com/corebox-os/corebox/pkg/kv/internal/objects"
	"github.com/corebox-os/corebox/pkg/kv/internal/tail"
)

// List returns the chains of a store. Objects with other names are not ours, and are left out.
func List(ctx context.Context, store objects.Store) ([]*catalog.Chain, error) {
	infos, err := store.List(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot list the backups: %w", err)
	}
	var all []catalog.Object
	for _, info := range infos {
		if o, ok := catalog.ParseName(info.Name); ok {
			o.Size = info.Size
			all = append(all, o)
		}
	}
	return catalog.Chains(all), nil
}

// A Reader reads backups. Each of its errors names the object that it is about.
type Reader struct {
	Store      objects.Store
	Identities []age.Identity
}

func (r Reader) read(ctx context.Context, o catalog.Object, read func(header, *bufio.Reader) error) error {
	body, err := r.Store.Get(ctx, o.Name())
	if err == nil {
		err = unseal(body, o, r.Identities, read)
		_ = body.Close() // it was only read
	}
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", o.Name(), err)
	}
	return nil
}

// Plan returns the objects that lead to a point.
func (r Reader) Plan(ctx context.Context, p catalog.Point) (catalog.Plan, error) {
	chains, err := List(ctx, r.Store)
	if err != nil {
		return catalog.Plan{}, err
	}
	plan, err := catalog.Choose(chains, p)
	var gap *catalog.GapError
	if errors.As(err, &gap) {
		return plan, r.nameGap(ctx, gap)
	}
	return plan, err
}

// nameGap adds the name of the last missing object, if the one after it can be read.
func (r Reader) nameGap(ctx context.Context, gap *catalog.GapError) error {
	var previous string
	err := r.read(ctx, gap.Beyond, func(h header, _ *bufio.Reader) error {
		previous = h.Previous
		return nil
	})
	if err != nil || previous == "" {
		return gap
	}
	return fmt.Errorf("%s is missing: the log lacks the entries %d to %d", previous, gap.After+1, gap.Beyond.First-1)
}

// Snapshot writes the database file of a snapshot.
func (r Reader) Snapshot(ctx context.Context, snapshot catalog.Object, w io.Writer) error {
	return r.read(ctx, snapshot, func(_ header, payload *bufio.Reader) error {
		_, err := io.Copy(w, payload)
		return err
	})
}

// Replay calls apply for each entry between a plan's snapshot and the point, in order.
func (r Reader) Replay(ctx context.Context, plan catalog.Plan, p catalog.Point, apply func(tail.Entry) error) error {
	next := plan.Snapshot.Last + 1
	for _, log := range plan.Logs {
		var entries []tail.Entry // they are applied when the object is known to be intact
		err := r.read(ctx, log, func(_ header, payload *bufio.Reader) error {
			return readEntries(payload, log, func(e tail.Entry) error {
				if e.Index >= next {
					entries = append(entries, e)
				}
				return nil
			})
		})
		if err != nil {
			return err
		}
		for _, e := range entries {
			if !p.Includes(e.Revision, e.Time) {
				return nil
			}
			if err := apply(e); err != nil {
				return fmt.Errorf("cannot replay entry %d of %s: %w", e.Index, log.Name(), err)
			}
		}
		next = log.Last + 1
	}
	return nil
}

// Verify reads every object of a chain, and returns what is wrong with it. It stops early if
// there is no key, which says nothing about the objects.
func (r Reader) Verify(ctx context.Context, c *catalog.Chain) (problems []error, err error) {
	otherKey := 0
	for _, o := range c.Objects() {
		err := r.read(ctx, o, func(_ header, payload *bufio.Reader) error {
			if o.Kind == catalog.Snapshot {
				return nil
			}
			return readEntries(payload, o, func(tail.Entry) error { return nil })
		})
		if errors.Is(err, errNoIdentity) || ctx.Err() != nil {
			return problems, err
		}
		if err != nil {
			problems = append(problems, err)
		}
		if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
			otherKey++
		}
	}
	if otherKey == len(c.Objects()) {
		return nil, fmt.Errorf("cannot read %s: it is encrypted to another key", c.Name)
	}
	if len(c.Snapshots) == 0 {
		return append(problems, fmt.Errorf("%s has no snapshot: it is missing, or its upload has not finished", c.Name)), nil
	}
	for index := c.Snapshots[0].Last; ; {
		logs, beyond := c.After(index)
		if len(logs) > 0 {
			index = logs[len(logs)-1].Last
		}
		if beyond == nil {
			return problems, nil
		}
		problems = append(problems, r.nameGap(ctx, &catalog.GapError{After: index, Beyond: *beyond}))
		index = beyond.Last
	}
}
