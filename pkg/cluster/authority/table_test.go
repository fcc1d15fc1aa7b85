package authority

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/kv/policy"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// reviewedPolicy is spelled out, so that no edit of the table grants anything unnoticed.
func reviewedPolicy() *policy.Policy {
	nodes := []string{"node"}
	writers := []string{"node", "application"}
	everybody := []string{"node", "application", "reader", "deployer"}
	kubernetes := []string{"kubernetes"}
	return &policy.Policy{
		Format: 1, Admin: "operator", Anonymous: "application", Trusted: nodes,
		Rules: []policy.Rule{
			{Prefix: "", Read: everybody, Write: writers},
			{Prefix: "/corebox/", Read: everybody},
			{Prefix: "/corebox/cluster/live/", Read: everybody, Own: nodes},
			{Prefix: "/corebox/cluster/services/", Read: everybody, OwnBelow: nodes},
			{Prefix: "/corebox/cluster/locks/", Read: everybody, OwnBelow: nodes},
			{Prefix: "/corebox/cluster/event-inbox/", Read: everybody, OwnBelow: nodes},
			{Prefix: "/corebox/cluster/rollouts/runs/", Read: everybody, OwnBelow: nodes},
			{Prefix: "/corebox/cluster/rollouts/nodes/", Read: everybody, Own: nodes},
			{Prefix: "/corebox/cluster/rollouts/places/", Read: everybody, Own: nodes},
			{Prefix: "/corebox/cluster/reboots/", Read: everybody, Own: nodes},
			{Prefix: "/corebox/cluster/drains/", Read: everybody, Own: nodes},
			{Prefix: "/corebox/update/", Read: everybody, Write: nodes},
			{Prefix: "/corebox/cluster/groups/", Read: []string{"node", "deployer"}},
			{Prefix: "/corebox/cluster/secrets/"},
			{Prefix: "/corebox/cluster/kubernetes-setup/reports/", Read: everybody, Own: nodes},
			{Prefix: "/corebox/cluster/kubernetes-setup/agents/", Read: everybody, Own: nodes},
			{Prefix: "/corebox/cluster/kubernetes/", Read: kubernetes, Write: kubernetes},
		},
	}
}

func TestTheTableGivesTheReviewedRules(t *testing.T) {
	want, got := reviewedPolicy(), Policy(nil)
	require.ElementsMatch(t, want.Rules, got.Rules)
	want.Rules, got.Rules = nil, nil
	require.Equal(t, want, got)
}

func TestEachRoleMayDoWhatItsRowSays(t *testing.T) {
	all := []layout.Role{layout.Operator, layout.Node, layout.Application, layout.Reader, layout.Deployer, layout.Kubernetes}
	for _, role := range all {
		certificate := &x509.Certificate{Subject: pkix.Name{CommonName: "n1", Organization: []string{string(role)}}}
		rights, err := reviewedPolicy().Rights(certificate)
		require.NoError(t, err)
		has := func(a layout.Access) bool { return role == layout.Operator || slices.Contains(roles(a), string(role)) }
		for _, row := range layout.Table() {
			names := []string{""}
			if row.IsPrefix() {
				names = []string{"n1", "n2", "a/n1/b", "a/n2/b"}
			}
			for _, name := range names {
				key := row.Key + name
				isOwn := row.Writers == layout.OwnNode && name == "n1" || row.Writers == layout.OwnNodeBelow && name == "a/n1/b"
				require.Equal(t, has(row.Readers), rights.Read([]byte(key), nil) == nil, "%s reads %s", role, key)
				require.Equal(t, has(row.Writers) || isOwn && role == layout.Node, rights.Write([]byte(key), nil) == nil, "%s writes %s", role, key)
			}
		}
	}
	for _, role := range []layout.Role{layout.Exec, layout.Upgrader, layout.Replica, layout.Engine} {
		_, err := Policy(nil).Rights(&x509.Certificate{Subject: pkix.Name{Organization: []string{string(role)}}})
		require.Error(t, err, "%s alone may not use the store", role)
	}
}
