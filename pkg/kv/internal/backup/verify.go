package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"filippo.io/age"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
	"github.com/corebox-os/corebox/pkg/kv/internal/tail"
)

// Findings is what Verify has learned about a chain.
type Findings struct {
	Read     int     // objects, intact or not
	Problems []error // what is missing or damaged
	Locked   error   // names the objects for which there is no key; nil if there are none
}

// Locked reports whether an object could not be read for lack of its key.
func Locked(err error) bool {
	_, otherKey := errors.AsType[*age.NoIdentityMatchError](err)
	return otherKey || errors.Is(err, errNoIdentity)
}

// Verify reads every object of one of a history's chains that it has a key for. It fails only if the
// context ends, or with ErrScratch.
func (r Reader) Verify(ctx context.Context, h *catalog.History, c *catalog.Chain) (found Findings, err error) {
	var locked []catalog.Object
	for _, o := range c.Objects() {
		err := r.read(ctx, o, func(_ header, payload *bufio.Reader) error {
			if o.Kind == catalog.Snapshot {
				return checkDatabase(payload)
			}
			return readEntries(payload, o, func(tail.Entry) error { return nil })
		})
		if ctx.Err() != nil {
			return found, context.Cause(ctx)
		}
		if errors.Is(err, ErrScratch) {
			return found, err
		}
		if Locked(err) {
			locked = append(locked, o)
			continue
		}
		found.Read++
		if err != nil {
			found.Problems = append(found.Problems, err)
		}
	}
	found.Locked = r.nameLocked(c, locked)
	found.Problems = append(found.Problems, r.gaps(ctx, h, c)...)
	return found, nil
}

// Scratch returns where a snapshot is unpacked to be checked. /tmp is often in memory.
func Scratch() string {
	if info, err := os.Stat("/var/tmp"); os.Getenv("TMPDIR") == "" && err == nil && info.IsDir() {
		return "/var/tmp"
	}
	return os.TempDir()
}

// ErrScratch is no damage of an object.
var ErrScratch = errors.New("cannot unpack it to check it; set TMPDIR to a directory with space for the database")

// checkDatabase finds what was damaged before the snapshot was taken.
func checkDatabase(payload io.Reader) error {
	file, err := os.CreateTemp(Scratch(), "kvd-verify-")
	if err != nil {
		return fmt.Errorf("%w: %w", ErrScratch, err)
	}
	defer func() { _ = os.Remove(file.Name()) }()
	defer func() { _ = file.Close() }() // Check reads what was written
	_, err = io.Copy(writerFunc(func(data []byte) (int, error) {
		n, err := file.Write(data)
		if err != nil {
			return n, fmt.Errorf("%w: %w", ErrScratch, err)
		}
		return n, nil
	}), payload)
	if err != nil {
		return err
	}
	return backend.Check(file.Name())
}

func (r Reader) nameLocked(c *catalog.Chain, locked []catalog.Object) error {
	if len(locked) == 0 {
		return nil
	}
	cause := errors.New("it is encrypted to another key")
	if len(r.Identities) == 0 {
		cause = errNoIdentity
	}
	from, to := locked[0].Revision, locked[0].Revision
	for _, o := range locked {
		from, to = min(from, o.Revision), max(to, o.Revision)
	}
	what := c.Name
	if len(locked) < len(c.Objects()) {
		what = fmt.Sprintf("%s and %d more", locked[0].Name(), len(locked)-1)
	}
	return fmt.Errorf("cannot read %s, with the revisions %d to %d: %w", what, from, to, cause)
}

func (r Reader) gaps(ctx context.Context, h *catalog.History, c *catalog.Chain) (problems []error) {
	if h.LacksSnapshot(c) {
		return []error{fmt.Errorf("%s has no snapshot: it is missing, or its upload has not finished", c.Name)}
	}
	if len(c.Snapshots) == 0 {
		return nil
	}
	for _, gap := range h.GapsBefore(c) {
		// Only the log after it knows whether there ever was one.
		if named := r.nameGap(ctx, gap); !errors.Is(named, gap) {
			problems = append(problems, named)
		}
	}
	for index := c.Snapshots[0].Last; ; {
		logs, beyond := c.After(index)
		if len(logs) > 0 {
			index = logs[len(logs)-1].Last
		}
		if beyond == nil {
			return problems
		}
		problems = append(problems, r.nameGap(ctx, &catalog.GapError{After: index, Beyond: *beyond}))
		index = beyond.Last
	}
}
