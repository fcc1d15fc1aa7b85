package catalog

import (
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/keys"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/records"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// Agree limits the next revision of a group to the irreversible steps that its operator has seen. It takes the services
// of those steps by node, with an entry for each node that has shown its plan. A turn that would take another fails.
func (c *Catalog) Agree(group string, steps map[string][]string) { c.parts(group).agreed = steps }

// termsOf returns the write that goes with a placed draft.
func (c *Catalog) termsOf(ctx context.Context, d Draft) clientv3.Op {
	if len(d.Services) == 0 {
		return clientv3.OpDelete(keys.Terms(d.Group))
	}
	terms := project.Terms{Revision: d.Number, Document: d.Digest, Agreed: c.parts(d.Group).agreed, Returning: c.returning(ctx, d)}
	return clientv3.OpPut(keys.Terms(d.Group), records.Encode(terms))
}

// returning is that of project.Terms.
func (c *Catalog) returning(ctx context.Context, d Draft) (names []string) {
	stable := c.Rollouts[d.Group].Stable
	if c.Groups[d.Group].Latest().Is(stable) {
		return nil
	}
	before := c.servicesAt(ctx, d.Group, stable)
	services, _ := c.servicesOf(ctx, d.Group, d.Text) // Place has read them
	for _, s := range services {
		hadImage := func(old project.Service) bool { return old.Name == s.Name && old.ImageDigest() == s.ImageDigest() }
		if slices.ContainsFunc(before, hadImage) {
			names = append(names, s.Name)
		}
	}
	return names
}

// servicesAt returns none if they cannot be read, so that a new revision can repair that.
func (c *Catalog) servicesAt(ctx context.Context, group string, r rollout.Revision) []project.Service {
	m, _ := c.manifest(ctx, group, r)
	services, _ := c.parts(group).services(ctx, m)
	return services
}

// skipDoneMigrations is for a revision that only moves or replaces data. If it has the stable revision's services, their
// migrations have run.
func (c *Catalog) skipDoneMigrations(ctx context.Context, p plan) error {
	stable, err := c.manifest(ctx, p.draft.Group, c.Rollouts[p.draft.Group].Stable)
	if err != nil || !haveSameParts(stable, p.manifest) {
		return err
	}
	for _, e := range stable.Services {
		c.SkipMigrations = append(c.SkipMigrations, e.Name)
	}
	return nil
}

func haveSameParts(a, b project.Manifest) bool {
	return slices.EqualFunc(a.Services, b.Services, func(x, y project.Entry) bool { return x.Part == y.Part })
}
