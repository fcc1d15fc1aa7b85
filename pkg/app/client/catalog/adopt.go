package catalog

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/placement"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// inheritDataNodes keeps the services that adopt a deleted group's data on the nodes that have it.
func (c *Catalog) inheritDataNodes(ctx context.Context, d Draft, pl placement.Request) error {
	if d.Consents.Adopt == "" || d.Consents.Adopt == pl.Group {
		return nil
	}
	if c.InEffect(d.Consents.Adopt).Digest != "" && !d.IsRename {
		return fmt.Errorf("group %s still uses its data; %s stops it, and hands that over", d.Consents.Adopt, c.Words.Quote("rename", d.Consents.Adopt, pl.Group, "-f", "FILE"))
	}
	_, before, err := c.pastDataNodes(ctx, d.Consents.Adopt)
	if err != nil {
		return err
	}
	for _, old := range before {
		if len(old.Data) == 0 {
			continue
		}
		at := slices.IndexFunc(pl.Services, func(s project.Service) bool { return s.Name == old.Name })
		if at < 0 {
			return fmt.Errorf("service %s of group %s has data, and the project has no service of that name; rename or remove it in a later revision", old.Name, d.Consents.Adopt)
		}
		for _, data := range pl.Services[at].Data {
			if old.DataNode != (project.DataNode{}) {
				pl.DataNodes[pl.Hash([]byte(data))] = old.DataNode
			}
		}
	}
	return nil
}

// renamedTo + NAME is the note of the revision that deletes a renamed group.
const renamedTo = "renamed to "

// FormerNames returns the names that an application has had, the latest first. It lacks a name that has been used again since.
func (c *Catalog) FormerNames(name string) (names []string) {
	names = []string{name}
	for i := 0; i < len(names); i++ {
		for _, other := range slices.Sorted(maps.Keys(c.Groups)) {
			if last := c.Groups[other].Latest(); last.Digest == "" && last.Note == renamedTo+names[i] {
				names = lists.AppendNew(names, other)
			}
		}
	}
	return names[1:]
}

// Renaming drafts the deletion of a Compose group, and the first revision of the group that adopts its data. The file is
// read again, because the names of volumes and networks come from the group's.
func (c *Catalog) Renaming(ctx context.Context, from, to string, s plan.Source) (deletion, successor Draft, err error) {
	old, err := c.Current(ctx, from)
	if err != nil {
		return deletion, successor, err
	}
	if c.InEffect(to).Digest != "" {
		return deletion, successor, fmt.Errorf("there is a group %s already; choose another name", to)
	}
	renamed := source{Source: s, imagesOf: from}
	if _, isFollowed := c.Followed.Groups[from]; isFollowed && len(s.EnvFiles) == 0 { // whose variables a checkout lacks
		renamed.isInDirectory, renamed.variablesOf = true, from
	}
	successor, options, err := c.read(ctx, to, renamed)
	if err != nil {
		return deletion, successor, err
	}
	successor.Consents.Adopt, successor.IsRename = from, true
	successor.Cause.CopyOf = c.OriginOf(ctx, from)
	successor.Selector = old.Draft.Selector
	successor.Strategy = old.Draft.Strategy
	successor.Timeout, successor.Settle = old.Draft.Timeout, old.Draft.Settle
	if err := c.takeFileOptions(ctx, &successor, options); err != nil {
		return deletion, successor, err
	}
	deletion = c.Draft(from, nil)
	deletion.Strategy = rollout.Strategy{Parallel: deletion.Strategy.Parallel} // the successor waits for all nodes
	deletion.Settle, deletion.Note, successor.Note = 0, renamedTo+to, records.RenamedFrom+from
	return deletion, successor, nil
}
