package authority

import (
	"context"
	"fmt"
	"slices"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A listingKV hands the commit of each registry.List to around.
type listingKV struct {
	clientv3.KV
	around func(commit func())
}

type listingTxn struct {
	clientv3.Txn
	around func(commit func())
}

func (l listingKV) Txn(ctx context.Context) clientv3.Txn { return listingTxn{l.KV.Txn(ctx), l.around} }

func (t listingTxn) Then(ops ...clientv3.Op) clientv3.Txn {
	if string(ops[0].KeyBytes()) != layout.Nodes {
		return t.Txn.Then(ops...)
	}
	return listingTxn{t.Txn.Then(ops...), t.around}
}

func (t listingTxn) Commit() (reply *clientv3.TxnResponse, err error) {
	t.around(func() { reply, err = t.Txn.Commit() })
	return reply, err
}

// waiting returns the context for one call that waits for the nodes. A step runs before each
// look at them, and the context ends after the last look.
func (f *fixture) waiting(steps ...func()) context.Context {
	ctx, cancel := context.WithCancel(f.ctx)
	plain := f.Store.KV
	f.t.Cleanup(func() {
		cancel()
		f.Store.KV = plain
		f.check(len(steps) == 0, "a call returned with %d looks to go", len(steps))
	})
	f.Store.KV = listingKV{plain, func(commit func()) {
		listing := f.Store.KV
		f.Store.KV = plain
		steps[0]()
		commit()
		steps = steps[1:]
		if len(steps) == 0 {
			cancel()
			return
		}
		f.Store.KV = listing
	}}
	return ctx
}

func nothing() {}

// follows makes a member report the current trust.
func (f *fixture) follows(m *member) {
	get(f.Store.Put(f.ctx, layout.Live+m.request.Name, fmt.Sprintf(`{"trust":%d}`, f.state().trust.Serial)))
}

func TestAWaitLooksAgain(t *testing.T) {
	t.Parallel()
	each(t, 1, map[string]func(*fixture){"until the running nodes have the new CA": func(f *fixture) {
		f.join(forWatchers)
		f.follows(f.first)
		serial := get(f.Rotate(f.ctx, false))
		down, err := f.AwaitTrust(f.waiting(nothing, func() { f.follows(f.first) }), serial)
		f.check(err == nil && slices.Equal(down, []string{"n2"}), "down: %v, %v", down, err)
	}})
}

func TestUnfinishedChangesAreReported(t *testing.T) {
	t.Parallel()
	each(t, 2, map[string]func(*fixture){
		"a node has the old CA": func(f *fixture) {
			f.follows(f.first)
			serial := get(f.Rotate(f.ctx, false))
			f.fails(errOf(f.AwaitTrust(f.waiting(nothing), serial)), "have not followed yet: n1")
		},
		"a node has its old key": func(f *fixture) {
			f.setLive(f.join(forWatchers), "boot")
			f.fails(errOf(f.Rekey(f.waiting(func() { f.must(f.ask(f.first.rekeying(), nil)) }))), "have not replaced their keys: n2")
		},
		"a lockout would end the quorum": func(f *fixture) {
			f.join(forReplicas)
			f.members.list[1].IsLearner = false
			f.fails(errOf(f.Rekey(f.waiting(func() { f.must(f.ask(f.first.rekeying(), nil)) }))), "no quorum without these nodes, which are down: n2")
		},
		"a promoted node runs no replica": func(f *fixture) {
			m := f.join(forWatchers)
			f.setLive(f.first, "boot")
			f.setLive(m, "boot")
			for _, step := range []func(){
				nothing,
				func() {
					f.isReplica(m)
					f.members.list[1].Name = ""
				},
				func() { f.members.list = f.members.list[:1] },
				func() {
					f.isReplica(m)
					get(f.Store.Delete(f.ctx, layout.Live+"n2"))
				},
			} {
				f.fails(f.Promote(f.waiting(step), "n2"), "does not run it yet")
			}
			f.check(len(f.state().settings.Reserved) == 0, "a replica has a second seat")
		},
	})
}
