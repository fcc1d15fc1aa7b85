// Package mutex lets the publishers of a bucket or a registry commit one at a time. It needs no
// conditional write, no deletion and no common clock: only two values that the store reads back
// as they were last written.
//
// The algorithm is the fast path of Lamport's "A Fast Mutual Exclusion Algorithm" (1987). A
// publisher writes its ID to entry, finds owner free, writes its ID to owner, and THEN reads entry.
// If that still has its ID, nobody else has begun meanwhile, and whoever begins now finds owner
// taken. Of two that begin together, at most one passes.
//
// A publisher that has died, or has not passed, leaves its ID in owner. Each attempt ends within
// hold, so an ID that has stayed for twice that time stands for nobody.
package mutex

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

const (
	hold     = 15 * time.Second
	expiry   = 2 * hold
	interval = 250 * time.Millisecond
	patience = 5 * time.Minute

	entry, owner = "lock-entry", "lock"
	takenPrefix  = "taken by "
	// Free is the value that a publisher leaves behind.
	Free = "free"
)

// A Store holds short values by name. A value that was never set is "".
type Store interface {
	Value(ctx context.Context, name string) (string, error)
	SetValue(ctx context.Context, name, value string) error
}

// Do calls critical while no other publisher is in it. Its context ends after at most 15 seconds,
// and it must send nothing to the store after that. waiting is called if another has the lock.
func Do(ctx context.Context, store Store, waiting func(), critical func(context.Context) error) error {
	expired := ""
	for began := time.Now(); time.Since(began) < patience; {
		entered, err := attempt(ctx, store, expired, critical)
		if entered {
			return err
		}
		if err == nil {
			expired, err = await(ctx, store, waiting)
		}
		if err != nil {
			return fmt.Errorf("cannot take the lock: %w", err)
		}
	}
	return errors.New("cannot take the lock: other publishers keep taking it, or the store does not return what was last written")
}

func attempt(ctx context.Context, store Store, expired string, critical func(context.Context) error) (entered bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, hold)
	defer cancel()
	id := takenPrefix + rand.Text()
	if err := store.SetValue(ctx, entry, id); err != nil {
		return false, err
	}
	current, err := store.Value(ctx, owner)
	if err != nil {
		return false, err
	}
	if isTaken(current) && current != expired {
		return false, nil
	}
	if err := store.SetValue(ctx, owner, id); err != nil {
		return false, err
	}
	last, err := store.Value(ctx, entry)
	if err != nil || last != id {
		return false, err
	}
	err = critical(ctx)
	// After an interruption a write may still be on its way, so the lock has to expire.
	if ctx.Err() == nil {
		_ = store.SetValue(ctx, owner, Free) // if that fails, it expires too
	}
	return true, err
}

// await returns when owner is free, or with its ID when that has expired.
func await(ctx context.Context, store Store, waiting func()) (expired string, err error) {
	seen, since := "", time.Now()
	for {
		asked := time.Now()
		current, err := store.Value(ctx, owner)
		if err != nil || !isTaken(current) {
			return "", err
		}
		if seen == "" {
			waiting()
		}
		if current != seen {
			seen, since = current, time.Now()
		}
		if asked.Sub(since) >= expiry {
			return seen, nil
		}
		if !clock.Sleep(ctx, interval+time.Since(since)/10) {
			return "", ctx.Err()
		}
	}
}

func isTaken(value string) bool { return strings.HasPrefix(value, takenPrefix) }
