//go:build !client

package provision

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/corebox-os/corebox/pkg/node/change"
)

// A secretNeed is a secret for which a unit waits at each start, without a time limit.
type secretNeed struct{ unit, secret string }

// secretNeeds returns those of the services that some changes add or alter.
func (n *Node) secretNeeds(changes []change.Change) (needs []secretNeed) {
	if n.project != "" { // an application has no such units
		return nil
	}
	before, after := n.services(nil), n.services(changes)
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if after[name] == before[name] {
			continue
		}
		for _, secret := range after.Needs(name).Secrets {
			needs = append(needs, secretNeed{name, secret})
		}
	}
	return needs
}

// checkSecrets fails for the first secret that the node lacks.
func (n *Node) checkSecrets(needs []secretNeed) error {
	for _, need := range needs {
		if !n.exists(path.Join(secretFiles, need.secret)) {
			return fmt.Errorf("%s cannot start, because this node does not have the secret %s; 'nodectl secret list' shows why, and 'nodectl secret set %[2]s' creates it", need.unit, need.secret)
		}
	}
	return nil
}

// awaitSecrets is checkSecrets for secrets that may be on their way.
func (n *Node) awaitSecrets(ctx context.Context, needs []secretNeed) error {
	poll(ctx, secretPatience, func() bool { return n.checkSecrets(needs) == nil })
	return n.checkSecrets(needs)
}
