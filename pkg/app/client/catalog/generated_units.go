package catalog

import (
	"context"

	"github.com/corebox-os/corebox/pkg/node/provision"
)

// GeneratedUnits is provision.GeneratedUnits for a group's revision in effect. An application has none.
func (c *Catalog) GeneratedUnits(ctx context.Context, group string) ([]string, error) {
	revision := c.InEffect(group)
	if len(revision.Services) > 0 {
		return nil, nil
	}
	text, err := c.Document(ctx, group, revision)
	if err != nil {
		return nil, err
	}
	return provision.GeneratedUnits(c.changes(group, nil, text)), nil
}
