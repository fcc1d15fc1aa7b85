package layout

import "github.com/corebox-os/corebox/pkg/kv/policy"

// Policy returns what kvd enforces in a cluster, given the IDs that were revoked.
func Policy(revoked []string) *policy.Policy {
	nodes := []string{string(Node)}
	writers := []string{string(Node), string(Application)}
	everybody := []string{string(Node), string(Application), string(Reader), string(Deployer)}
	kubernetes := []string{string(Kubernetes)}
	return &policy.Policy{
		Format: 1, Admin: string(Operator), Anonymous: string(Application), Trusted: nodes, Revoked: revoked,
		Rules: []policy.Rule{
			{Prefix: "", Read: everybody, Write: writers},
			{Prefix: Reserved, Read: everybody},
			{Prefix: Live, Read: everybody, Own: nodes},
			{Prefix: Services, Read: everybody, OwnBelow: nodes},
			{Prefix: Locks, Read: everybody, OwnBelow: nodes},
			{Prefix: Runs, Read: everybody, OwnBelow: nodes},
			{Prefix: Progress, Read: everybody, Own: nodes},
			{Prefix: Reboots, Read: everybody, Own: nodes},
			{Prefix: Drains, Read: everybody, Own: nodes},
			{Prefix: Updates, Read: everybody, Write: nodes},
			{Prefix: Groups, Read: []string{string(Node), string(Deployer)}},
			{Prefix: Secrets},
			{Prefix: KubernetesReports, Read: everybody, Own: nodes},
			{Prefix: KubernetesAgents, Read: everybody, Own: nodes},
			{Prefix: KubernetesKeys, Read: kubernetes, Write: kubernetes},
		},
	}
}
