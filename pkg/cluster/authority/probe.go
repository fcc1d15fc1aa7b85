package authority

import (
	"context"

	"github.com/corebox-os/corebox/pkg/cluster/reach"
)

// probe decides on a join without committing it, and connects back to the node. The grant has no
// certificate, and the token is not spent.
func (a Authority) probe(ctx context.Context, r Request, who holder, binding []byte) (Grant, error) {
	if r.Token == "" {
		return Grant{}, refuse(Denied, "a probe needs a token")
	}
	s, err := a.read(ctx)
	if err != nil {
		return Grant{}, err
	}
	e := &enrollment{Authority: a, request: r, binding: binding, holder: who, s: &s, c: new(change)}
	if err := e.decide(ctx); err != nil {
		return Grant{}, err
	}
	others, err := e.others(ctx)
	if err != nil {
		return Grant{}, err
	}
	found := &reach.Findings{Failure: reach.Describe(r.Probe.Try(ctx, r.Address, e.node.Replica))}
	for _, other := range others {
		if other.Replica && other.Status != nil {
			found.Replicas = append(found.Replicas, other.Address)
		}
	}
	return Grant{Node: e.node, Proof: e.proof, Probed: found}, nil
}
