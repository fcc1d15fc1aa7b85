package authority

import (
	"context"
	"net/netip"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/token"
)

// An interposer runs before each conditional transaction.
type interposer struct {
	clientv3.KV
	before func()
}

type interposedTxn struct {
	clientv3.Txn
	before func()
}

func (i interposer) Txn(ctx context.Context) clientv3.Txn {
	return interposedTxn{i.KV.Txn(ctx), i.before}
}

func (t interposedTxn) If(conditions ...clientv3.Cmp) clientv3.Txn {
	t.before()
	return t.Txn.If(conditions...)
}

// race lets rival commit between a member's decision and its commit. It returns how often the member tried to commit.
func (f *fixture) race(m *member, t *token.Token, rival func()) (commits int, err error) {
	plain := f.Store.KV
	defer func() { f.Store.KV = plain }()
	var racing interposer
	racing = interposer{plain, func() {
		commits++
		if commits == 1 {
			f.Store.KV = plain
			rival()
			f.Store.KV = racing
		}
	}}
	f.Store.KV = racing
	err = f.ask(m, t)
	return commits, err
}

// sharedToken is for watchers.
func (f *fixture) sharedToken(uses int) *token.Token {
	t := get(f.NewToken(f.ctx, time.Hour, Ticket{Uses: uses, WatchOnly: forWatchers}))
	return &t
}

// stranger returns a member that shares no claim with another, not even by chance.
func (f *fixture) stranger(other *member) *member {
	for {
		m := f.newMember()
		if claims(m.record())[2] != claims(other.record())[2] {
			return m
		}
	}
}

func (m *member) record() registry.Node {
	return registry.Node{Address: m.request.Address, MachineID: m.request.MachineID, ID: m.id()}
}

func TestJoinsAtOnce(t *testing.T) {
	twins := func(same func(m, rival *member), reason string) func(*fixture) {
		return func(f *fixture) {
			m, rival, shared := f.newMember(), f.newMember(), f.sharedToken(9)
			same(m, rival)
			_, err := f.race(m, shared, func() { f.must(f.ask(rival, shared)) })
			f.refused(err, Denied, reason)
		}
	}
	overtaken := func(uses int, rival func(*fixture, *token.Token), reason string) func(*fixture) {
		return func(f *fixture) {
			m, shared := f.newMember(), f.sharedToken(uses)
			_, err := f.race(m, shared, func() { rival(f, shared) })
			f.refused(err, Denied, reason)
		}
	}
	each(t, 1, map[string]func(*fixture){
		"do not conflict, and are all counted": func(f *fixture) {
			m, shared := f.newMember(), f.sharedToken(3)
			commits, err := f.race(m, shared, func() {
				f.must(f.ask(f.stranger(m), shared))
				f.must(f.ask(f.stranger(m), shared))
			})
			f.must(err)
			f.check(commits == 1, "the join took %d transactions", commits)
			f.check(get(f.Tickets(f.ctx))[0].Used == 3, "the tokens are %v", get(f.Tickets(f.ctx)))
			f.refused(f.ask(f.newMember(), shared), Denied, "the token is spent")
		},
		"one name":       twins(func(m, rival *member) { rival.request.Name = m.request.Name }, "is taken"),
		"one address":    twins(func(m, rival *member) { rival.request.Address = m.request.Address }, "belongs to node"),
		"one machine ID": twins(func(m, rival *member) { rival.request.MachineID = m.request.MachineID }, "same machine ID"),
		"a member moves to the address": func(f *fixture) {
			mover, m := f.join(forWatchers), f.newMember()
			mover.request.Address = m.request.Address
			_, err := f.race(m, f.sharedToken(9), func() { f.must(f.ask(mover, nil)) })
			f.refused(err, Denied, "belongs to node")
		},
		"the last use": overtaken(1, func(f *fixture, t *token.Token) { f.must(f.ask(f.newMember(), t)) }, "the token is spent"),
		"a revocation": overtaken(9, func(f *fixture, t *token.Token) { f.must(f.RevokeToken(f.ctx, t.ID())) }, "was revoked"),
		"a revocation by 0.2.0": overtaken(9, func(f *fixture, t *token.Token) {
			get(f.Store.Put(f.ctx, layout.Tokens+t.ID(), `{"id":"`+t.ID()+`","expires":"2001-01-01T00:00:00Z","uses":9,"used":0}`))
		}, "was revoked"),
		"a deletion": overtaken(9, func(f *fixture, t *token.Token) { get(f.Store.Delete(f.ctx, layout.Tokens+t.ID())) }, "does not know this token"),
	})
}

func TestSecondAddress(t *testing.T) {
	each(t, 1, map[string]func(*fixture){"is of the other family, and reachable": func(f *fixture) {
		m := f.join(forWatchers)
		for text, recorded := range map[string]bool{"fd00::2": true, "10.0.0.9": false, "fe80::2": false, "fd00::2%eth0": false, "::ffff:10.0.0.9": false} {
			m.request.SecondAddress = netip.MustParseAddr(text)
			f.must(f.ask(m, nil))
			f.check(m.grant.Node.SecondAddress.IsValid() == recorded, "%s was recorded as %s", text, m.grant.Node.SecondAddress)
		}
	}})
}
