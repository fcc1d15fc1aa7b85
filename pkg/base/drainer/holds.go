package drainer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
)

// A Holder is a reason to keep healthy services out of the store. Each has a file, so its hold
// outlasts a restart of noded, and can be ended while noded is down.
type Holder string

// The holders.
const (
	Restart  Holder = "restart" // by nodectl restart, or for a secret
	Rollout  Holder = "rollout"
	Shutdown Holder = "shutdown"
	Update   Holder = "update" // the only one that outlasts a reboot
)

func (c Client) file(h Holder) string {
	if h == Update {
		return c.path(clusterDir + "/drain-update.json")
	}
	return c.path("/run/corebox/drain-" + string(h) + ".json")
}

// A Scope is a set of a node's services.
type Scope struct {
	All bool     `json:"all,omitempty"`
	IDs []string `json:"ids,omitempty"`
	// Locks makes the node hand over the locks that another node can take.
	Locks bool `json:"locks,omitempty"`
}

// Covers reports whether the service with this ID is in the set.
func (s Scope) Covers(id string) bool { return s.All || slices.Contains(s.IDs, id) }

// With returns the union of two sets.
func (s Scope) With(other Scope) Scope {
	ids := slices.Concat(s.IDs, other.IDs)
	slices.Sort(ids)
	return Scope{All: s.All || other.All, IDs: slices.Compact(ids), Locks: s.Locks || other.Locks}
}

// Held returns what a holder holds, and false if it has no file. A damaged file holds everything.
func (c Client) Held(h Holder) (Scope, bool) {
	var s Scope
	err := jsonfile.Read(c.file(h), &s)
	if errors.Is(err, fs.ErrNotExist) {
		return Scope{}, false
	}
	if err != nil {
		return Scope{All: true}, true
	}
	return s, true
}

// Redundant returns the services of which another node has a healthy instance. Withdrawing any
// other saves no request, and breaks the programs that could still have used it.
func (c Client) Redundant(ctx context.Context) (Scope, error) {
	return post[Scope](ctx, c, RedundantPath, SettleTimeout)
}

// DrainRedundant is Drain for the services that Redundant returns.
func (c Client) DrainRedundant(ctx context.Context, h Holder) error {
	s, err := c.Redundant(ctx)
	if errors.Is(err, ErrNotRunning) {
		return nil
	}
	nothing := len(s.IDs) == 0 && !s.Locks
	if err != nil || nothing {
		return err
	}
	return c.Drain(ctx, h, s)
}

// Drain adds services to a hold. It returns when they have left the store and their clients
// have had their time. The hold stands even after an error.
func (c Client) Drain(ctx context.Context, h Holder, s Scope) error {
	if !c.InCluster() {
		return nil
	}
	held, _ := c.Held(h)
	if err := jsonfile.Write(c.file(h), held.With(s), 0o644); err != nil {
		return fmt.Errorf("cannot drain the node: %w", err)
	}
	if s.Locks {
		if err := c.awaitHandOver(ctx); err != nil {
			return err
		}
	}
	return c.withdraw(ctx, SettlePath)
}

// handOverTimeout leaves a shutdown's five minutes time for the rest.
const handOverTimeout = 3 * time.Minute

// awaitHandOver returns when the node's locks have moved, as far as they can.
func (c Client) awaitHandOver(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	for {
		wait, err := post[Wait](ctx, c, SettlePath, SettleTimeout)
		if errors.Is(err, ErrNotRunning) {
			return nil // its locks expire
		}
		if err != nil || !wait.HandingOver {
			return err
		}
		if !clock.Sleep(ctx, 250*time.Millisecond) {
			return fmt.Errorf("cannot hand this node's locks over: %w", ctx.Err())
		}
	}
}

// Undrain ends a hold. It returns when the healthy services are in the store again, unless
// something else holds them.
func (c Client) Undrain(ctx context.Context, h Holder) error {
	if _, held := c.Held(h); !held {
		return nil
	}
	if err := os.Remove(c.file(h)); err != nil {
		return fmt.Errorf("cannot undrain the node: %w", err)
	}
	if err := atomicfile.SyncDir(filepath.Dir(c.file(h))); err != nil {
		return fmt.Errorf("cannot undrain the node: %w", err)
	}
	_, err := post[Wait](ctx, c, SettlePath, SettleTimeout)
	if errors.Is(err, ErrNotRunning) {
		return nil
	}
	return err
}
