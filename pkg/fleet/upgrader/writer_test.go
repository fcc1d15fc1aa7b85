package upgrader

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/fleet/driver"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestOnlyTheDriverOfThePresentOrdersWrites(t *testing.T) {
	store := storetest.Start(t).Client()
	put := func(key, value string) int64 {
		reply, err := store.Put(t.Context(), key, value)
		require.NoError(t, err)
		return reply.Header.Revision
	}
	read := func() upgrades.State {
		s, err := upgrades.Read(t.Context(), store)
		require.NoError(t, err)
		return s
	}
	orders := upgrades.Encode(upgrades.Orders{Upgrades: map[string]upgrades.Order{upgrades.Release: {}}})
	put(layout.UpgradeOrders, orders)
	w := &writer{store: store, term: put(layout.UpgradeDriver, "a"), log: storetest.Quiet()}
	save := func(before upgrades.State, standing upgrades.Standing) error {
		after := before.Clone()
		for i := range 3 * maxOps { // more than a transaction takes
			after.Records[fmt.Sprint("n", i)] = upgrades.Record{Upgrade: upgrades.Release, Standing: standing}
		}
		_, err := w.save(t.Context(), before, after)
		return err
	}
	require.NoError(t, save(read(), upgrades.Waiting))

	beforePause := read()
	put(layout.UpgradeOrders, orders)
	require.ErrorIs(t, save(beforePause, upgrades.Upgrading), driver.ErrOutdated)
	put(layout.UpgradeDriver, "b")
	require.ErrorIs(t, save(read(), upgrades.Upgrading), driver.ErrOutdated)
	require.Len(t, read().Status(upgrades.Release).With(upgrades.Waiting), 3*maxOps)
}
