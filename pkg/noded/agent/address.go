package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/join"
)

// settleTime keeps the short overlap of an old address and its successor out of the history.
const settleTime = 2 * time.Second

// runAddress looks at the node's addresses whenever they change. It records which of them are
// floating, for the keeper, and finds the one of the other family, for services.
func runAddress(ctx context.Context, env *Env) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	updates := make(chan netlink.AddrUpdate)
	if err := netlink.AddrSubscribe(updates, ctx.Done()); err != nil {
		return fmt.Errorf("cannot watch the addresses: %w", err)
	}
	changed := make(chan struct{}, 1)
	go func() {
		defer close(changed)
		for range updates {
			select {
			case changed <- struct{}{}:
			default:
			}
		}
	}()
	host := join.Host{Root: env.Root, Log: env.Log}
	for {
		s, err := host.ObserveAddresses(ctx)
		if err != nil {
			return err
		}
		env.second.set(join.SecondAddress(s))
		env.Report("address", join.CheckAddress(s))
		select {
		case <-ctx.Done():
			return nil
		case _, open := <-changed:
			if !open {
				return errors.New("cannot watch the addresses any more")
			}
		}
		if !clock.Sleep(ctx, settleTime) {
			return nil
		}
	}
}
