//go:build !client

package upgrader

import (
	"maps"
	"slices"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/fleet/driver"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// maxOps stays below the store's limit for a transaction, with space for its event.
const maxOps = 100

// Election returns the election of the replica that drives upgrades. self is the node that takes part.
func Election(self string, updaters driver.Updaters, open driver.Opener, log *logrus.Entry) runner.Election {
	begin := func() (*keyspace.Copy, runner.Decide) {
		c := &controller{driver: driver.New(driver.Options{Self: self}, updaters, open, nil), log: log}
		c.stored = c.source.Copy()
		c.stored.Bind(append(c.state.Bindings(), upgrades.PermitsKey.Into(&c.permits))...)
		return c.stored, c.decide
	}
	return runner.Election{Leader: upgrades.DriverKey, Needs: layout.UpgradeOrders, Controllers: []runner.Controller{{Name: "upgrades", Begin: begin}}}
}

type controller struct {
	driver *driver.Driver
	log    *logrus.Entry

	stored  *keyspace.Copy
	source  driver.Source
	state   upgrades.State
	permits layout.Permits
}

// decide stores what the driver has decided, unless the orders have changed by then.
func (c *controller) decide(m runner.Moment) runner.Steps {
	if !c.source.HasVoters(m.Now) {
		return runner.Steps{Jobs: []runner.Job{c.source.ReadVoters()}}
	}
	next, steps := c.driver.Decide(m.Now, c.state, c.source.View())
	writes := c.state.Changes(next)
	if permits := next.Permits(); !isCoveredBy(permits, c.permits, next) {
		writes = append(writes, upgrades.PermitsKey.Put(permits))
	}
	sameOrders := []keyspace.Condition{c.stored.Unchanged(layout.UpgradeOrders)}
	for len(writes) > 0 {
		size := (len(writes)-1)%maxOps + 1 // the last transaction is the full one
		steps.Writes = append(steps.Writes, runner.Txn{If: sameOrders, Then: writes[:size], IsBlind: true, IsQuiet: true})
		writes = writes[size:]
	}
	if len(steps.Writes) == 0 {
		return steps
	}
	if event, isNews := upgrades.EventOf(c.state, next); isNews {
		last, start := &steps.Writes[len(steps.Writes)-1], steps.Stored
		last.Event, last.IsQuiet = event, false
		steps.Stored = func() {
			c.log.WithField("release", event.Target).WithField("detail", event.Detail).Info("upgrade")
			start()
		}
	}
	return steps
}

// isCoveredBy reports whether the stored permits have the effect of the wanted ones. A node that has arrived may keep its permit until
// its batch has ended, so that the key is written once for a batch, and not once for each of its nodes.
func isCoveredBy(wanted, stored layout.Permits, s upgrades.State) bool {
	if len(wanted.Versions) > 0 && len(stored.Versions) > len(wanted.Versions) {
		stored.Versions = maps.Clone(stored.Versions)
		for _, r := range s.Records {
			if r.Standing == upgrades.Current && r.Version == stored.Versions[r.Machine] {
				delete(stored.Versions, r.Machine)
			}
		}
	}
	return wanted.AreRequired == stored.AreRequired && maps.Equal(wanted.Versions, stored.Versions) && slices.Equal(wanted.Failed, stored.Failed)
}
