package authority

import (
	"crypto/x509"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestWhatIsIssued(t *testing.T) {
	t.Parallel()
	each(t, 1, map[string]func(*fixture){
		"a deployer has only its groups": func(f *fixture) {
			cert := pki.Certificates(get(f.IssueDeployer(f.ctx, "ci", []string{"a", "b"}, time.Second)).Cert)[0]
			f.check(pki.HasRole(cert, layout.Deployer) && slices.Equal(cert.Subject.OrganizationalUnit, []string{"a", "b"}), "%v", cert.Subject)
			for _, groups := range [][]string{nil, {"a,b"}, slices.Repeat([]string{"a"}, maxDeployerGroups+1)} {
				f.check(errOf(f.IssueDeployer(f.ctx, "ci", groups, time.Hour)) != nil, "%q is accepted", groups)
			}
			f.fails(errOf(f.IssueDeployer(f.ctx, "ci", []string{"a"}, 0)), "credentials last")
		},
		"a token grants its labels, and not the node's own": func(f *fixture) {
			t, m := get(f.NewToken(f.ctx, time.Hour, Ticket{Uses: 1, WatchOnly: forWatchers, Labels: registry.Labels{"zone": "a"}})), f.newMember()
			m.request.Labels = registry.Labels{"zone": "b", "role": "db"}
			f.must(f.ask(m, &t))
			n := m.grant.Node
			f.check(n.Labels.String() == "role=db,zone=a" && n.Granted.String() == "zone=a" && t.Names(f.state().ca.Cert), "%+v", n)
		},
		"only a token with a name admits its node, and under no other name": func(f *fixture) {
			plain, named := f.newMember(), f.newMember()
			f.must(f.ask(plain, f.token(forWatchers)))
			t := get(f.NewToken(f.ctx, time.Hour, Ticket{Uses: 1, WatchOnly: forWatchers, Name: "db1"}))
			f.fails(f.ask(named, &t), "join with --name db1")
			named.request.Name = "db1"
			f.must(f.ask(named, &t))
			f.check(named.grant.Node.Admitted && !plain.grant.Node.Admitted, "%+v %+v", named.grant.Node, plain.grant.Node)

			get(f.Remove(f.ctx, "db1"))
			successor := f.newMember()
			successor.request.Name = "db1"
			f.must(f.ask(successor, f.token(forWatchers)))
			f.check(!successor.grant.Node.Admitted, "the admission has outlasted its node")
		},
		"only records that are long expired are deleted": func(f *fixture) {
			for i, want := range []int64{1, 2, 2} {
				f.token(forReplicas)
				get(f.Issue(f.ctx, "alice", layout.Reader, time.Hour))
				f.check(f.count(layout.Tokens) == want && f.count(layout.Credentials) == want, "round %d: not %d of each", i, want)
				f.now = f.now.Add(keepExpired)
			}
		},
		"a revocation by ID takes that one, until it expires": func(f *fixture) {
			get(f.Issue(f.ctx, "alice", layout.Reader, time.Hour))
			cert := pki.Certificates(get(f.Issue(f.ctx, "alice", layout.Reader, MaxCredentialTTL)).Cert)[0]
			f.check(get(f.Revoke(f.ctx, cert.Subject.SerialNumber)) == 1 && f.count(layout.Credentials) == 1, "it took another")
			f.check(f.state().trust.Revoked[cert.Subject.SerialNumber].Equal(cert.NotAfter), "revoked: %v", f.state().trust.Revoked)
		},
		"a revocation takes more than fit into a transaction": func(f *fixture) {
			const many = maxPruned + 2
			var c change
			for i := range many {
				c.add(credentialKeys.At(fmt.Sprint(i)).Put(Credential{ID: fmt.Sprint(i), Name: "alice"}))
			}
			before := get(f.Store.Txn(f.ctx).Then(c.ops...).Commit()).Header.Revision
			f.check(get(f.Revoke(f.ctx, "alice")) == many && len(f.state().trust.Revoked) == many, "some are left")
			f.check(get(f.Store.Get(f.ctx, layout.Root)).Header.Revision >= before+2, "one transaction has taken them all")
		},
		"an unknown token is not revoked": func(f *fixture) { f.fails(f.RevokeToken(f.ctx, f.first.id()), "no token has") },
		"a secret needs a valid name": func(f *fixture) {
			f.check(secret.CheckName("a/b") != nil && secret.Delete(f.ctx, f.Store, "none") != nil, "an invalid or unknown name is accepted")
		},
	})
}

func TestOnlyNodesAndReplicasAreServers(t *testing.T) {
	ca, n := get(pki.NewCA(nil)), registry.Node{Name: "n1", Address: address(1)}
	for role, want := range map[layout.Role]string{
		layout.Node: "n1 true", layout.Replica: pki.ReplicaName + " true", layout.Application: "n1 false", layout.Operator: "n1 false",
	} {
		cert := pki.Certificates(get(ca.IssuePair(Subject(n, role), time.Now(), time.Hour)))[0]
		if got := fmt.Sprint(cert.Subject.CommonName, " ", slices.Contains(cert.ExtKeyUsage, x509.ExtKeyUsageServerAuth)); got != want {
			t.Errorf("%s: got %s, want %s", role, got, want)
		}
	}
}
