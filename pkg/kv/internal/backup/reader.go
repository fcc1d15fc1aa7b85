package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"

	"filippo.io/age"

	"github.com/corebox-os/corebox/pkg/base/objects"
	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
	"github.com/corebox-os/corebox/pkg/kv/internal/tail"
)

// List returns the backups at a place. Objects with other names are not ours, and are left out.
func List(ctx context.Context, store objects.Store) ([]*catalog.History, error) {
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
	return catalog.Histories(catalog.Chains(all)), nil
}

// A Reader reads backups. Each of its errors names the object that it is about.
type Reader struct {
	Store      objects.Store
	Identities []age.Identity
}

func (r Reader) read(ctx context.Context, o catalog.Object, read func(header, *bufio.Reader) error) error {
	if ctx.Err() != nil { // a directory does not look
		return context.Cause(ctx)
	}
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
	all, err := List(ctx, r.Store)
	if err != nil {
		return catalog.Plan{}, err
	}
	plan, err := catalog.Choose(all, p, r.Labels(ctx))
	if gap, isGap := errors.AsType[*catalog.GapError](err); isGap {
		return plan, r.nameGap(ctx, gap)
	}
	return plan, err
}

// Labels returns a function that reads the times of a log's entries.
func (r Reader) Labels(ctx context.Context) catalog.LabelReader {
	return func(log catalog.Object) (labels []catalog.Label, err error) {
		err = r.read(ctx, log, func(_ header, payload *bufio.Reader) error {
			return readEntries(payload, log, func(e tail.Entry) error {
				labels = append(labels, catalog.Label{Index: e.Index, Revision: e.Revision, Time: e.Time})
				return nil
			})
		})
		if err != nil {
			return nil, err
		}
		return labels, nil
	}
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

// Replay calls apply for each entry between a plan's snapshot and its target, in order.
func (r Reader) Replay(ctx context.Context, plan catalog.Plan, apply func(tail.Entry) error) error {
	next, reached := plan.Snapshot.Last+1, plan.Snapshot.Revision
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
		if err != nil && ctx.Err() == nil && !Locked(err) {
			return fmt.Errorf("%w; if it is damaged, move it away and restore with --to-revision %d", err, reached)
		}
		if err != nil {
			return err
		}
		for _, e := range entries {
			if !plan.Target.Includes(e.Index, e.Revision) {
				return nil
			}
			if err := apply(e); err != nil {
				return fmt.Errorf("cannot replay entry %d of %s: %w", e.Index, log.Name(), err)
			}
		}
		next, reached = log.Last+1, log.Revision
	}
	return nil
}
