package agent

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/cluster/join"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// settleTime keeps the short overlap of an old address and its successor out of the history.
const settleTime = 2 * time.Second

// addressChanges counts the kernel's reports to runAddress.
var addressChanges atomic.Uint64

// A knownAddress is the last result of join.CurrentAddress, which has to list the interfaces of all containers.
type knownAddress struct {
	address netip.Addr
	state   local.State
	changes uint64
	at      time.Time
}

// current asks again after a change of the addresses or the state. The age covers the changes that no report tells.
func (k *knownAddress) current(s local.State, now time.Time, ask func(local.State) netip.Addr) netip.Addr {
	changes := addressChanges.Load()
	isSettled := k.address == s.Node.Address && now.Sub(k.at).Abs() < time.Minute
	if !isSettled || changes != k.changes || !reflect.DeepEqual(s, k.state) {
		*k = knownAddress{address: ask(s), state: s, changes: changes, at: now}
	}
	return k.address
}

// runAddress looks at the node's addresses whenever they change. It records which of them are
// floating, for the keeper, and finds the one of the other family, for services.
func runAddress(ctx context.Context, env *Env) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	updates := make(chan netlink.AddrUpdate)
	if err := netlink.AddrSubscribe(updates, ctx.Done()); err != nil {
		return fmt.Errorf("cannot watch the addresses: %w", err)
	}
	addressChanges.Add(1) // those before the subscription
	changed := make(chan struct{}, 1)
	go func() {
		defer close(changed)
		for range updates {
			addressChanges.Add(1)
			tasks.Wake(changed)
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
