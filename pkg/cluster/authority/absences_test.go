package authority

import (
	"fmt"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestAnAbsenceBeginsAtTheFirstLookWithoutAStatus(t *testing.T) {
	since, now := absences{}, time.Unix(1e9, 0)
	for i, look := range []struct {
		status *registry.Status
		recent bool
	}{{nil, true}, {nil, true}, {nil, false}, {&registry.Status{}, false}, {nil, true}} {
		now = now.Add(time.Second)
		if got := since.observe([]registry.Entry{{Status: look.status}}, now, 2*time.Second); (len(got) > 0) != look.recent {
			t.Errorf("look %d: got %q", i, got)
		}
	}
}

func TestANodeThatRestartsIsNotDown(t *testing.T) {
	t.Parallel()
	each(t, 2, map[string]func(*fixture){
		"a rekey waits for it": func(f *fixture) {
			f.restartTime = New(f.Store).restartTime
			m := f.join(forWatchers)
			f.fails(errOf(f.Rekey(f.waiting(func() { f.must(f.ask(f.first.rekeying(), nil)) }))), "may be restarting: n2")
			down, err := f.Rekey(f.waiting(func() {
				f.must(f.ask(f.first.rekeying(), nil))
				f.must(f.ask(m.rekeying(), nil))
			}))
			f.check(len(down) == 0 && err == nil, "down: %v, %v", down, err)
		},
		"so does a demotion": func(f *fixture) {
			f.restartTime = New(f.Store).restartTime
			m := f.join(forReplicas)
			f.setLive(m, "boot")
			f.fails(errOf(f.Demote(f.waiting(nothing), "n2")), "does not run as a watcher yet")
			f.must(f.awaitWatcher(f.waiting(func() { f.follows(m) }), "n2"))
			get(f.Store.Delete(f.ctx, layout.Live+"n2"))
			f.fails(f.awaitWatcher(f.waiting(nothing), "n2"), "does not run as a watcher yet")
			f.restartTime = 0
			f.must(f.awaitWatcher(f.waiting(nothing), "n2"))
		},
	})
}

func TestEveryLostReplicaCanBeReplaced(t *testing.T) {
	t.Parallel()
	cases := map[string]func(*fixture){}
	for _, order := range [][]int{{1, 2, 3}, {3, 2, 1}, {9, 1, 2, 3}} { // 9 is a new name and address
		cases[fmt.Sprint(order)] = func(f *fixture) {
			lost := []*member{f.first, f.join(forReplicas), f.join(forReplicas)}
			heir := f.newMember()
			f.members.list = f.members.list[:1]
			get(f.TakeOver(f.ctx, registry.Node{Name: "n4", Address: address(4), ID: heir.id(), Replica: true}, f.testimony()))
			for _, n := range order {
				m := f.newMember()
				m.request.Name, m.request.Address = fmt.Sprint("n", n), address(n)
				f.must(f.ask(m, f.token(forReplicas)))
			}
			for _, m := range lost {
				until, revoked := f.state().trust.Revoked[m.id()]
				f.check(revoked && until.IsZero(), "%s had the CA's key, and is not revoked for good", m.request.Name)
			}
		}
	}
	for property, share := range map[string]func(m, lost *Request){
		"name":       func(m, lost *Request) { m.Name = lost.Name },
		"address":    func(m, lost *Request) { m.Address = lost.Address },
		"machine ID": func(m, lost *Request) { m.MachineID = lost.MachineID },
	} {
		cases["by a node with its "+property] = func(f *fixture) {
			lost, m := f.join(forReplicas), f.newMember()
			f.takeOver(f.first)
			share(&m.request, &lost.request)
			f.must(f.ask(m, f.token(forReplicas)))
			s := f.state()
			f.check(s.revokes(lost.id()) && f.count(layout.Nodes) == 2 && s.settings.Seats() == 2, "its key, record or seat is left: %+v", s.settings)
		}
	}
	cases["and a watcher's token takes its seat away"] = func(f *fixture) {
		lost := f.join(forReplicas)
		f.takeOver(f.first)
		f.remedy(f.first)
		f.must(f.ask(lost.rekeying(), f.token(forWatchers)))
		f.isWatcher(lost)
		f.check(f.state().settings.Seats() == 1, "%+v", f.state().settings)
	}
	cases["but not one that has returned"] = func(f *fixture) {
		returned := f.join(forReplicas)
		f.takeOver(f.first)
		f.isWatcher(returned)
		f.isReplica(returned)
		m := f.newMember()
		m.request.Name = "n2"
		f.refused(f.ask(m, f.token(forReplicas)), Denied, "is taken")
	}
	each(t, 3, cases)
}
