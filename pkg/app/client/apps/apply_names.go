package apps

import (
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/store/placement"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// checkLateNodes keeps a commit's variables from a node that has taken a name since the commit asked for it. Nobody has seen that node.
func (a *DirectoryChange) checkLateNodes(groups *catalog.Catalog, d catalog.Draft) error {
	if a.request.Ledger == nil || len(d.Services) == 0 {
		return nil
	}
	m, err := project.ParseManifest(d.Text)
	if err != nil {
		return err
	}
	since := a.request.Ledger.WantedSince(d.Group)
	for _, n := range lists.InKeyOrder(groups.Nodes) {
		hasGroup := groups.InEffect(d.Group).For(n.Labels) != project.AssignmentRef{}
		if !hasGroup && earnsByLateName(n, since, d.Selector, m.Services) {
			return fmt.Errorf("it has variables or secrets, and %s has chosen that name after the commit; if it is your node, run 'nodectl admit %[1]s'", n.Name)
		}
	}
	return nil
}

func earnsByLateName(n registry.Node, since time.Time, selector rollout.Selector, services []project.Entry) bool {
	if n.Admitted || since.IsZero() || n.Joined.Before(since) || !selector.Matches(n.Labels) {
		return false
	}
	nameless := n
	nameless.Name = ""
	return slices.ContainsFunc(services, func(e project.Entry) bool { return e.Matches(n.Labels) && !placement.Earns(nameless, selector, e) })
}
