package authority

import (
	"crypto/x509"
	"slices"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// opens reports whether the CA's key on a member's disk makes credentials that the cluster accepts.
func (f *fixture) opens(disk *member) bool {
	ca := get(pki.ParseCA(disk.grant.CA))
	chain := pki.Certificates(get(ca.IssuePair(pki.Subject{Name: "finder", Role: layout.Operator, ID: "1"}, f.now, time.Hour)))
	_, err := chain[0].Verify(x509.VerifyOptions{
		Roots: pki.Pool(pki.Certificates(f.state().trust.CAs)), Intermediates: pki.Pool(chain[1:]),
		CurrentTime: f.now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	})
	return err == nil
}

func (f *fixture) exposure() Exposure { return get(ReadExposure(f.ctx, f.Store, f.now)) }

func (f *fixture) retireExposed() Exposure {
	f.t.Helper()
	found, _, err := f.RetireExposed(f.ctx)
	f.must(err)
	return found
}

func TestAFormerReplicasKeyOpensNothing(t *testing.T) {
	endsWith := func(change func(*fixture)) func(*fixture) {
		return func(f *fixture) {
			disk, down := f.join(forReplicas).copy(), f.join(forWatchers)
			f.check(f.opens(disk), "a replica has no key of the CA")
			change(f)
			f.check(slices.Equal(f.retireExposed().Nodes, []string{"n2"}), "n2 is not named")
			f.check(!f.opens(disk), "the key still works")
			f.check(f.exposure().Nodes == nil && !f.exposure().IsUnrecorded, "still exposed: %+v", f.exposure())
			f.must(f.ask(down, nil))
		}
	}
	each(t, 2, map[string]func(*fixture){
		"removed": endsWith(func(f *fixture) { get(f.Remove(f.ctx, "n2")) }),
		"demoted": endsWith(func(f *fixture) { get(f.Demote(f.ctx, "n2")) }),
		"a context renews itself": endsWith(func(f *fixture) {
			get(f.Renew(f.ctx, get(f.Issue(f.ctx, "laptop", layout.Operator, time.Hour)).Cert))
			get(f.Remove(f.ctx, "n2"))
		}),
		"a watcher has no key": func(f *fixture) {
			f.join(forWatchers)
			before, token := f.state().trust.CAs, f.token(forWatchers)
			get(f.Demote(f.ctx, "n2"))
			get(f.Remove(f.ctx, "n2"))
			f.check(f.state().trust.CAs == before && f.exposure().Nodes == nil && !f.exposure().IsUnrecorded, "the CA has changed")
			f.must(f.ask(f.newMember(), token))
		},
		"other credentials keep working until they are revoked or expire": func(f *fixture) {
			disk := f.join(forReplicas)
			get(f.Issue(f.ctx, "ci", layout.Reader, time.Hour))
			get(f.Issue(f.ctx, "alice", layout.Reader, 9*time.Hour))
			get(f.Remove(f.ctx, "n2"))
			get(f.Issue(f.ctx, "later", layout.Reader, 9*time.Hour))
			f.check(slices.Equal(f.retireExposed().Dependents, []string{"alice", "ci"}) && f.opens(disk), "got %+v", f.exposure())
			get(f.Revoke(f.ctx, "alice"))
			f.check(slices.Equal(f.retireExposed().Dependents, []string{"ci"}) && f.opens(disk), "got %+v", f.exposure())
			f.now = f.now.Add(2 * time.Hour)
			f.retireExposed()
			f.check(!f.opens(disk), "the key still works")
		},
		"a running node has to follow first": func(f *fixture) {
			disk := f.join(forReplicas)
			f.setLive(f.first, "boot")
			get(f.Remove(f.ctx, "n2"))
			_, _, err := f.RetireExposed(f.waiting(func() {}))
			f.fails(err, "have not followed yet: n1")
			f.check(f.opens(disk), "n1 is cut off")
		},
		"a rotation by hand is left to its owner": func(f *fixture) {
			get(f.Rotate(f.ctx, false))
			f.retireExposed()
			f.check(f.opens(f.first), "the earlier CA is retired")
		},
		"removed by release 0.8.0": func(f *fixture) {
			disk := f.join(forReplicas)
			get(f.remove(f.ctx, target{name: "n2"}))
			f.check(f.retireExposed().IsUnrecorded && f.opens(disk), "got %+v", f.exposure())
			get(f.Rotate(f.ctx, false))
			f.check(f.exposure().IsUnrecorded, "a rotation alone has ended it")
			get(f.Retire(f.ctx))
			f.check(!f.exposure().IsUnrecorded, "it stays")
		},
	})
}
