package catalog

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

// This file saves round trips. It reads together what a command is going to need, and passes on what cannot go stale.

// refreshWith reads the groups, and the documents of some applications as of the same moment.
func (c *Catalog) refreshWith(ctx context.Context, applications []string) error {
	prefixes := lists.Map(applications, func(name string) string { return string(keys.Documents(name)) })
	snapshot, err := records.SnapshotWith(ctx, c.store, prefixes)
	if err != nil {
		return err
	}
	if err := c.useSnapshot(ctx, snapshot); err != nil {
		return err
	}
	for _, name := range applications {
		if err := c.store.takeAll(ctx, snapshot, keys.Documents(name)); err != nil {
			return err
		}
	}
	return nil
}

// readAhead reads what a new revision of a Compose project is compared with: the salt, and the Compose files and
// definitions of the latest revision and of the revision in effect. withHistory adds the definitions of KeptServices.
func (c *Catalog) readAhead(ctx context.Context, group string, withHistory bool) error {
	if err := c.definitions(group).fetch(ctx, c.idsAhead(ctx, group, withHistory)); err != nil {
		return fmt.Errorf("cannot read group %s: %w", group, err)
	}
	return nil
}

func (c *Catalog) idsAhead(ctx context.Context, group string, withHistory bool) (ids []string) {
	for _, r := range []rollout.Revision{c.Groups[group].Latest(), c.lastDeployed(group)} {
		m, _ := c.Manifest(ctx, group, r) // a new revision may repair that
		ids = append(ids, definitionIDs(m.Services)...)
		if m.Source != "" {
			ids = append(ids, m.Source)
		}
	}
	if withHistory {
		for _, r := range c.keptRevisions(group) {
			m, _ := c.Manifest(ctx, group, r) // likewise
			ids = append(ids, definitionIDs(m.Services)...)
		}
	}
	if len(ids) == 0 { // loadSalt reads all that there is
		return nil
	}
	return append(ids, saltID)
}

// readAllAhead is readAhead for the projects among some groups, in a few requests for all.
func (c *Catalog) readAllAhead(ctx context.Context, groups []string) error {
	projects := lists.Filter(groups, func(group string) bool {
		return len(c.lastDeployed(group).Services) > 0 && (c.allowed == nil || slices.Contains(c.allowed, group))
	})
	if err := c.store.getBelow(ctx, lists.Map(projects, keys.Documents)); err != nil {
		return err
	}
	var wanted []rawKey
	for _, group := range projects {
		wanted = append(wanted, rawKey(keys.Terms(group)))
		for _, id := range c.idsAhead(ctx, group, false) {
			wanted = append(wanted, keys.Definition(group, id))
		}
	}
	return c.store.getEach(ctx, wanted...)
}

// A Memory has the documents and definitions of one group that a command has read or made. Their keys are digests of
// their values, so they hold at any later moment.
type Memory struct {
	Group  string
	values map[rawKey][]byte
}

// Memory returns a copy, which other goroutines may use.
func (c *Catalog) Memory(group string) Memory {
	values := map[rawKey][]byte{}
	for key, value := range c.store.values {
		isDefinition := strings.HasPrefix(string(key), string(keys.Definitions(group))) && key != keys.Definition(group, saltID)
		isDocument := strings.HasPrefix(string(key), string(keys.Documents(group))) && key == keys.Document(group, rollout.Digest(value))
		if isDefinition || isDocument {
			values[key] = value
		}
	}
	for id, packed := range c.definitions(group).fresh {
		values[keys.Definition(group, id)] = packed
	}
	return Memory{Group: group, values: values}
}

// Prefixes returns what a snapshot must have for Recall: the keys of the group that can change.
func (m Memory) Prefixes() []string {
	if m.Group == "" {
		return nil
	}
	return []string{string(keys.Terms(m.Group))}
}

// Recall spares a Catalog from OpenAt the requests for a group. Its snapshot must have the Memory's Prefixes.
func (c *Catalog) Recall(ctx context.Context, m Memory) error {
	key := rawKey(keys.Terms(m.Group))
	terms, err := key.Get(ctx, c.snapshot)
	if err != nil {
		return err
	}
	maps.Copy(c.store.values, m.values)
	if terms != nil {
		c.store.values[key] = terms
	}
	return nil
}
