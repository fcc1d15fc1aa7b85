package authority

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
)

// Rotate makes a new CA the signer and ends all tokens. Earlier CAs stay trusted unless retire
// is set. It returns the serial of the new trust. Nodes keep their keys; but see Rekey.
func (a Authority) Rotate(ctx context.Context, retire bool) (int64, error) {
	s, err := a.update(ctx, func(s *snapshot, c *change) error {
		if err := a.rotate(s, c); err != nil {
			return err
		}
		if retire {
			s.retire()
			s.trust.Lockout = s.trust.Rekey
		}
		c.putTrust(s)
		return nil
	})
	return s.trust.Serial, err
}

// rotate leaves it to the caller to write the trust.
func (a Authority) rotate(s *snapshot, c *change) error {
	ca, err := pki.NewCA(s.ca)
	if err != nil {
		return err
	}
	s.ca, s.trust.CAs = ca, pki.Encode(ca.Cert)+s.trust.CAs
	a.advance(s)
	c.putCA(ca)
	c.add(tokenKeys.DeleteAll())
	return nil
}

// Retire stops trusting all CAs but the signer, and returns the serial of the new trust.
func (a Authority) Retire(ctx context.Context) (int64, error) {
	s, err := a.update(ctx, func(s *snapshot, c *change) error {
		a.retireEarlier(s, c)
		return nil
	})
	return s.trust.Serial, err
}

func (a Authority) retireEarlier(s *snapshot, c *change) {
	if len(trust.Trusted(s.trust)) > 1 {
		s.retire()
		c.add(exposedKeys.DeleteAll())
		a.advance(s)
		c.putTrust(s)
	}
}

func (s *snapshot) retire() {
	s.trust.Retired = trust.Union(s.trust.Retired, trust.Trusted(s.trust)[1:])
	s.trust.CAs = pki.Encode(s.ca.Cert)
}

// Rekey ends all tokens, has the running nodes replace their keys, and waits for them. It returns
// the names of the nodes that have stayed down for 30 s. A Rotate with retire then locks those out,
// and with them every earlier copy of any node's disk (docs/adr/0046-leaked-disks.md).
func (a Authority) Rekey(ctx context.Context) (down []string, err error) {
	s, err := a.update(ctx, func(s *snapshot, c *change) error {
		a.advance(s)
		s.trust.Rekey = s.trust.Serial
		c.putTrust(s)
		c.add(tokenKeys.DeleteAll())
		return nil
	})
	if err != nil {
		return nil, err
	}
	var p progress
	var restarting []string
	absent := absences{}
	err = a.await(ctx, func(ctx context.Context, entries []registry.Entry) bool {
		members, err := a.Store.MemberList(ctx)
		if err != nil {
			return false
		}
		p = rekeyProgress(entries, members, s.trust.Rekey)
		recent := absent.observe(entries, time.Now(), a.restartTime)
		restarting = slices.DeleteFunc(recent, func(name string) bool { return !slices.Contains(p.down, name) })
		return len(p.behind) == 0 && len(restarting) == 0 && p.quorum
	})
	switch {
	case err == nil:
		return p.down, nil
	case len(p.behind) > 0:
		return nil, fmt.Errorf("the CA is unchanged, because these running nodes have not replaced their keys: %s; "+
			"try again, or remove them", strings.Join(p.behind, " "))
	case len(restarting) > 0 && p.quorum:
		return nil, fmt.Errorf("the CA is unchanged, because these nodes have been down for less than %v, and may be restarting: %s; "+
			"use a longer --timeout", a.restartTime, strings.Join(restarting, " "))
	case len(p.down) > 0:
		return nil, fmt.Errorf("the CA is unchanged, because the store would have no quorum without these nodes, which are down: %s", strings.Join(p.down, " "))
	}
	return nil, fmt.Errorf("the CA is unchanged: %w", err)
}

// A progress names the nodes that have not done something yet.
type progress struct {
	behind, down []string
	quorum       bool // the others have one
}

func rekeyProgress(entries []registry.Entry, members *clientv3.MemberListResponse, serial int64) (p progress) {
	votes, voters := 0, lists.Count(members.Members, func(m *etcdserverpb.Member) bool { return !m.IsLearner })
	for _, e := range entries {
		m := MemberOf(members.Members, e.Name, e.Address)
		switch {
		case e.KeySerial < serial && e.Status == nil:
			p.down = append(p.down, e.Name)
		case e.KeySerial < serial:
			p.behind = append(p.behind, e.Name)
		case e.Replica && m != nil && !m.IsLearner:
			votes++
		}
	}
	p.quorum = 2*votes > voters
	return p
}

// AwaitTrust waits until every live node has installed the trust with a serial, and returns the
// names of the others.
func (a Authority) AwaitTrust(ctx context.Context, serial int64) (down []string, err error) {
	p := progress{behind: []string{"all"}}
	err = a.await(ctx, func(_ context.Context, entries []registry.Entry) bool {
		p = progress{}
		for _, e := range entries {
			if e.Status == nil {
				p.down = append(p.down, e.Name)
			} else if e.Status.Trust < serial {
				p.behind = append(p.behind, e.Name)
			}
		}
		return len(p.behind) == 0
	})
	if err != nil {
		return p.down, fmt.Errorf("the CA has changed, but these nodes have not followed yet: %s", strings.Join(p.behind, " "))
	}
	return p.down, nil
}

// await lists the nodes until done is content, or ctx ends. It outlasts a store that is away, as
// it is while the replicas change their certificates.
func (a Authority) await(ctx context.Context, done func(context.Context, []registry.Entry) bool) error {
	for {
		call, cancel := context.WithTimeout(ctx, quorumWait)
		entries, _, err := registry.List(call, a.Store)
		finished := err == nil && done(call, entries)
		cancel()
		if finished {
			return nil
		}
		if !clock.Sleep(ctx, 300*time.Millisecond) {
			return ctx.Err()
		}
	}
}
