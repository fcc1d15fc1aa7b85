package authority

import (
	"slices"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

func TestSeats(t *testing.T) {
	t.Parallel()
	replicas := func(f *fixture, n int) error {
		return errOf(f.Configure(f.ctx, func(s *registry.Settings) { s.MaxReplicas = n }))
	}
	each(t, 2, map[string]func(*fixture){
		"a promotion is for that node alone": func(f *fixture) {
			_, other, m := f.join(forReplicas), f.join(forReplicas), f.join(forWatchers)
			f.fails(f.Promote(f.ctx, "n4"), "is down")
			f.fails(f.Promote(f.ctx, "n9"), "no node is named")
			f.setLive(m, "boot")
			f.must(f.Promote(f.waiting(func() {
				f.isWatcher(other)
				f.isReplica(m)
			}), "n4"))
			f.check(f.state().settings.MaxReplicas == 3, "%+v", f.state().settings)
		},
		"a demotion promotes nobody": func(f *fixture) {
			m, other := f.join(forReplicas), f.join(forReplicas)
			f.check(get(f.Demote(f.ctx, "n2")), "it had no replica")
			f.check(!get(f.Demote(f.ctx, "n2")) && len(f.members.list) == 1, "it still has one")
			f.isWatcher(m)
			f.isWatcher(other)
			f.must(replicas(f, 3))
			f.isWatcher(m)
			f.isReplica(other)
		},
		"a node does not undo its demotion": func(f *fixture) {
			m := f.join(forReplicas)
			get(f.unseat(f.ctx, target{name: "n2"}, func(n *registry.Node, begun bool) { n.WatchOnly = begun }))
			f.must(f.ask(m, nil))
			f.check(len(f.members.list) == 1, "it has added its member again")
			f.fails(f.Promote(f.ctx, "n2"), "is unfinished")
		},
		"limits": func(f *fixture) {
			f.join(forReplicas)
			f.fails(replicas(f, 1), "nodectl demote")
			f.fails(replicas(f, 16), "1 to 15")
			f.fails(errOf(f.Configure(f.ctx, func(s *registry.Settings) { s.ReapAfter = -time.Hour })), "at least")
			f.check(f.state().settings.MaxReplicas == 2, "a refused change was stored")
		},
		"reaping": func(f *fixture) {
			_, dead, back, live := f.join(forReplicas), f.join(forWatchers), f.join(forWatchers), f.join(forWatchers)
			f.setLive(live, "boot")
			after := func(d time.Duration, want ...string) {
				f.t.Helper()
				f.now = f.now.Add(d)
				got := get(f.Reap(f.ctx))
				f.check(slices.Equal(got, want), "reaped %v, want %v", got, want)
			}
			after(0)
			after(time.Hour)
			get(f.Configure(f.ctx, func(s *registry.Settings) { s.ReapAfter = time.Minute }))
			after(0)
			after(59 * time.Second)
			f.must(f.ask(back, nil))
			after(time.Second, "n3")
			f.refused(f.ask(dead, nil), Expelled, "was removed")
			f.check(!f.state().trust.Revoked[dead.id()].IsZero(), "its certificates are not revoked")
			after(time.Minute, "n4")
		},
		"a clock that is ahead reaps nobody who was just up": func(f *fixture) {
			f.join(forWatchers)
			get(f.Configure(f.ctx, func(s *registry.Settings) { s.ReapAfter = time.Hour }))
			f.SeenUp = map[string]time.Time{"n2": time.Now()}
			get(f.Reap(f.ctx))
			f.now = f.now.Add(24 * time.Hour)
			f.check(len(get(f.Reap(f.ctx))) == 0, "it was reaped by the wall clock")
			f.SeenUp["n2"] = time.Now().Add(-time.Hour)
			f.check(len(get(f.Reap(f.ctx))) == 1, "it was not reaped in time")
		},
		"a node that has just returned is not reaped": func(f *fixture) {
			m := f.join(forWatchers)
			get(f.Configure(f.ctx, func(s *registry.Settings) { s.ReapAfter = time.Hour }))
			get(f.Reap(f.ctx))
			f.now = f.now.Add(2 * time.Hour)
			f.setLive(m, "boot")
			f.check(get(f.reap(f.ctx, "n2")) == cleared && get(f.reap(f.ctx, "n9")) == spared && f.has("n2"), "it was")
			f.SeenUp = map[string]time.Time{}
			get(f.Reap(f.ctx))
			f.check(!f.SeenUp["n2"].IsZero(), "it does not count as seen")
		},
		"turning reaping off forgets who was down": func(f *fixture) {
			reapAfter := func(d time.Duration) {
				get(f.Configure(f.ctx, func(s *registry.Settings) { s.ReapAfter = d }))
			}
			f.join(forWatchers)
			reapAfter(time.Minute)
			get(f.Reap(f.ctx))
			reapAfter(0)
			f.now = f.now.Add(time.Hour) // in which nobody looks whether it runs
			reapAfter(time.Minute)
			f.check(len(get(f.Reap(f.ctx))) == 0, "it was reaped at the first look")
		},
	})
}

func TestFate(t *testing.T) {
	now := time.Unix(1e9, 0)
	long, lately := now.Add(-time.Hour), now.Add(-time.Hour+1)
	settings := registry.Settings{ReapAfter: time.Hour, Reserved: map[string]registry.Reservation{"lost": registry.Lost}}
	for name, test := range map[string]struct {
		node registry.Node
		live bool
		want fate
	}{
		"live":           {registry.Node{}, true, spared},
		"newly down":     {registry.Node{}, false, marked},
		"down lately":    {registry.Node{DownSince: lately}, false, spared},
		"down for long":  {registry.Node{DownSince: long}, false, reaped},
		"back":           {registry.Node{DownSince: long}, true, cleared},
		"a replica":      {registry.Node{Replica: true, DownSince: long}, false, cleared},
		"a lost replica": {registry.Node{Name: "lost", DownSince: long}, false, cleared},
	} {
		e := registry.Entry{Node: test.node}
		if test.live {
			e.Status = &registry.Status{}
		}
		if got := fateOf(e, settings, now); got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
		if fateOf(e, registry.Settings{}, now) == reaped {
			t.Errorf("%s is reaped although that is off", name)
		}
	}
}

func TestReapingStartsOverAfterATakeover(t *testing.T) {
	t.Parallel()
	each(t, 1, map[string]func(*fixture){"a watcher was down in the backup": func(f *fixture) {
		f.join(forWatchers)
		get(f.Configure(f.ctx, func(s *registry.Settings) { s.ReapAfter = time.Hour }))
		get(f.Reap(f.ctx))
		f.now = f.now.Add(2 * time.Hour)
		f.takeOver(f.first)
		f.now = f.now.Add(59 * time.Minute)
		f.check(len(get(f.Reap(f.ctx))) == 0, "the time before the takeover counted")
		f.now = f.now.Add(time.Minute)
		f.check(slices.Equal(get(f.Reap(f.ctx)), []string{"n2"}), "it was not reaped in time")
	}})
}
