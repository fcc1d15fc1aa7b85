package apps

import (
	"context"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
)

// isUnrestored looks for any sign that a group which is deployed has got its data, or that the owner has given that up.
// Release 0.8.0 has recorded no debts, so they do not tell for a recovery that it has begun.
func (p *Procedure) isUnrestored(ctx context.Context, f succession.RestoreFacts, g *plan.GroupRecovery) bool {
	groups, state := p.client.groups(), f.Groups[g.Name]
	if !state.IsPending || !state.HasRevision || !state.IsBack() {
		return false
	}
	_, lost := f.Recovery.Debts(g, f.Loss(), nil, false)
	isGivenUp := slices.ContainsFunc(p.options.EmptyVolumes, func(choice string) bool { return strings.HasPrefix(choice+"/", g.Name+"/") })
	settled := slices.Concat(datarecord.Paid(g.Name, f.Loss(), groups.Places), groups.Restored(ctx, g.Name))
	return len(lost) > 0 && len(settled) == 0 && !isGivenUp
}
