package authority

import (
	"github.com/corebox-os/corebox/pkg/kv/policy"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// Policy returns what kvd enforces in a cluster, given the IDs that were revoked. A row of layout.Table needs a rule only if its
// access differs from that of the area around it.
func Policy(revoked []string) *policy.Policy {
	unreserved := policy.Rule{Read: roles(layout.Everybody), Write: []string{string(layout.Node), string(layout.Application)}}
	rules := []policy.Rule{unreserved}
	for _, row := range layout.Table() {
		area := layout.RowOf(row.Key[:len(row.Key)-1])
		if area.Key == "" || row.Readers != area.Readers || row.Writers != area.Writers {
			rules = append(rules, ruleOf(row))
		}
	}
	return &policy.Policy{
		Format: 1, Admin: string(layout.Operator), Anonymous: string(layout.Application), Trusted: roles(layout.AllNodes), Revoked: revoked, Rules: rules,
	}
}

func ruleOf(row layout.Row) policy.Rule {
	rule := policy.Rule{Prefix: row.Key, Read: roles(row.Readers)}
	switch row.Writers {
	case layout.OwnNode:
		rule.Own = roles(layout.AllNodes)
	case layout.OwnNodeBelow:
		rule.OwnBelow = roles(layout.AllNodes)
	default:
		rule.Write = roles(row.Writers)
	}
	return rule
}

// roles leaves out the operator, who is the policy's admin.
func roles(access layout.Access) []string {
	switch access {
	case layout.Everybody:
		return []string{string(layout.Node), string(layout.Application), string(layout.Reader), string(layout.Deployer)}
	case layout.NodesAndDeployers:
		return []string{string(layout.Node), string(layout.Deployer)}
	case layout.AllNodes:
		return []string{string(layout.Node)}
	case layout.APIServer:
		return []string{string(layout.Kubernetes)}
	}
	return nil
}
