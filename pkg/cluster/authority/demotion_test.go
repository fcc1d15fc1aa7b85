package authority

import (
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// takeOver makes a member the only replica, with nothing but what the store knows.
func (f *fixture) takeOver(heir *member) {
	f.members.list = f.members.list[:1]
	f.members.list[0].Name = heir.request.Name
	record := heir.grant.Node
	record.Replica, record.WatchOnly = true, false
	get(f.TakeOver(f.ctx, record, f.testimony()))
}

func TestDemotionsOutlastARestore(t *testing.T) {
	t.Parallel()
	demoted := func(run func(f *fixture, m *member, restore func())) func(*fixture) {
		return func(f *fixture) {
			m := f.join(forReplicas)
			restore := f.backup()
			get(f.Demote(f.ctx, "n2"))
			f.isWatcher(m)
			run(f, m, restore)
		}
	}
	each(t, 2, map[string]func(*fixture){
		"the node does not get the next CA's key": demoted(func(f *fixture, m *member, restore func()) {
			f.remedy(f.first, m)
			restore()
			f.takeOver(f.first)
			get(f.Remind(f.ctx, m.grant.Trust))
			f.remembers(m.grant.Trust)
			f.isWatcher(m)
			f.check(f.state().settings.Seats() == 1, "%+v", f.state().settings)
		}),
		"it asks before anybody has reminded the store": demoted(func(f *fixture, m *member, restore func()) {
			restore()
			f.takeOver(f.first)
			f.isReplica(m.copy())
			f.check(get(f.Remind(f.ctx, m.grant.Trust)), "nothing was forgotten")
			f.isWatcher(m)
			f.check(len(f.members.list) == 1, "members: %v", f.members.list)
		}),
		"it asks while a reminder is at work": demoted(func(f *fixture, m *member, restore func()) {
			restore()
			get(f.update(f.ctx, func(s *snapshot, c *change) error {
				s.trust = m.grant.Trust
				c.putTrust(s)
				return nil
			}))
			f.refused(f.ask(m, nil), Denied, "was demoted")
			f.fails(errOf(f.renewWithoutQuorum(f.ctx, m.request, holder{id: m.id()})), "no quorum")
		}),
		"a promotion ends it": demoted(func(f *fixture, m *member, _ func()) {
			stale := m.grant.Trust
			f.setLive(m, "boot")
			f.must(f.Promote(f.waiting(func() { f.isReplica(m) }), "n2"))
			f.remembers(stale)
			f.isReplica(m)
		}),
		"so does a takeover": demoted(func(f *fixture, m *member, restore func()) {
			restore()
			f.takeOver(m)
			get(f.Remind(f.ctx, m.grant.Trust))
			f.isWatcher(f.first) // it sets its data aside
			f.isReplica(f.first)
			f.isReplica(m)
		}),
		"a later node of that name is not demoted": demoted(func(f *fixture, _ *member, _ func()) {
			get(f.Remove(f.ctx, "n2"))
			f.nodes--
			f.now = f.now.Add(time.Second)
			get(f.Configure(f.ctx, func(s *registry.Settings) { s.MaxReplicas = 2 }))
			f.isReplica(f.join(forReplicas))
		}),
	})
}
