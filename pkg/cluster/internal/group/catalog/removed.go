package catalog

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// BeforeRemoval returns the last revision that a deleted group has run. For any other group it returns the zero value.
func (c *Catalog) BeforeRemoval(name string) rollout.Revision {
	if c.InEffect(name).Digest != "" {
		return rollout.Revision{}
	}
	for _, old := range slices.Backward(c.Groups[name].Revisions) {
		if old.Digest != "" && c.Rollouts[name].Earlier[old.Number] == rollout.Done {
			return old
		}
	}
	return rollout.Revision{}
}

// DataBeforeRemoval says of each volume and directory of that revision whether its service had backups. It leaves out
// the directories that the project fills, to which a service need never have written.
func (c *Catalog) DataBeforeRemoval(ctx context.Context, name string) map[string]bool {
	hadBackups := map[string]bool{}
	m, _ := c.manifest(ctx, name, c.BeforeRemoval(name)) // it is only for a warning
	for _, e := range m.Services {
		s, _ := c.parts(name).service(ctx, e.Part) // likewise
		for _, data := range s.Data {
			if !s.Once && !shipsInto(s, data) { // the data that a migration changes is another service's
				hadBackups[data] = hadBackups[data] || s.Tasks().Backup != nil
			}
		}
	}
	return hadBackups
}

func shipsInto(s project.Service, data string) bool {
	if !strings.HasPrefix(data, ".") {
		return false
	}
	isInProject := !strings.HasPrefix(data, "..")
	isInside := func(f project.File) bool { return strings.HasPrefix(f.Path, path.Join("project", data)+"/") }
	return !isInProject || s.Archive != nil || slices.ContainsFunc(s.Files, isInside) // in doubt it does
}
