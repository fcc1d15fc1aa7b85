package authority

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

func TestANodeThatRestartsIsNotDown(t *testing.T) {
	t.Parallel()
	briefly := func(f *fixture) context.Context {
		ctx, cancel := context.WithTimeout(f.ctx, 2*time.Second)
		f.t.Cleanup(cancel)
		return ctx
	}
	each(t, 2, map[string]func(*fixture){
		"a rekey waits for it": func(f *fixture) {
			f.restartTime = New(f.Store).restartTime
			m := f.join(forWatchers)
			done := make(chan error)
			go func() {
				down, err := f.Rekey(f.ctx)
				f.check(len(down) == 0, "down: %v", down)
				done <- err
			}()
			for f.state().trust.Rekey == 0 {
				continue // each look waits for the store
			}
			f.must(f.ask(f.first.rekeying(), nil))
			select {
			case err := <-done:
				f.t.Fatalf("the rekey has ended without n2: %v", err)
			case <-briefly(f).Done():
			}
			f.must(f.ask(m.rekeying(), nil))
			f.must(<-done)
		},
		"so does a demotion": func(f *fixture) {
			m := f.join(forReplicas)
			f.setLive(m, "boot")
			f.fails(errOf(f.Demote(briefly(f), "n2")), "does not run as a watcher yet")
			get(f.Store.Put(f.ctx, layout.Live+"n2", fmt.Sprintf(`{"trust":%d}`, f.state().trust.Serial)))
			f.must(f.awaitWatcher(f.ctx, "n2"))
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
