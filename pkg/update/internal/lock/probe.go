package lock

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/update/config"
)

// ErrOutage means that the store fails for a reason that may be outside this node.
var ErrOutage = errors.New("no quorum")

// Probe makes a linearizable read. Its error wraps ErrOutage if this node's member responds
// but waits in vain for the others, or if the store is on other hosts and does not respond.
func Probe(ctx context.Context, c config.KV) error {
	elsewhere := !slices.ContainsFunc(c.Endpoints, func(endpoint string) bool { return local(ctx, endpoint) })
	hasPeers := false
	err := WithStore(ctx, c, func(ctx context.Context, store Store) error {
		alone, err := store.Alone(ctx) // needs no quorum
		hasPeers = err == nil && !alone
		_, _, err = store.Read(ctx)
		return err
	})
	dependsOnOthers := hasPeers || elsewhere
	if err != nil && dependsOnOthers {
		return fmt.Errorf("%w: %w", ErrOutage, err)
	}
	return err
}
