package apps

import (
	"cmp"
	"context"
	"fmt"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// ProposeLabels shows what other labels would do to the groups, and fails unless the caller may go on to store them.
// It reads only Yes and DryRun of the intent.
func (c *Client) ProposeLabels(ctx context.Context, i plan.Intent, relabelled []registry.Node) error {
	i.Verb, i.Words = plan.Relabel, c.Words
	all, err := c.relabellings(ctx, relabelled)
	if err != nil && i.Yes && !i.DryRun { // other labels may be what repairs the cluster
		c.Warn(fmt.Sprintf("cannot tell what this does to the groups: %v", err))
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot tell what this does to the groups: %w; --yes changes the labels anyway", err)
	}
	var consent plan.Consent
	for _, r := range all {
		p := r.Plan()
		c.sayEach("", movesOf(r))
		c.showFindings(p.Application+": ", p)
		consent = cmp.Or(consent, p.Consent(i))
	}
	for _, n := range relabelled {
		c.warnEach(c.groups().FilesLeftOn(ctx, n))
	}
	if i.DryRun {
		return nil
	}
	return consent.Obtain(c.Ask)
}

// movesOf says which nodes get a group, and which lose it.
func movesOf(r plan.Relabelling) (lines []string) {
	if nodes := r.Joining(); len(nodes) > 0 {
		lines = append(lines, fmt.Sprintf("%s: comes to %s", r.Now.Name, plan.SomeNodes(nodes)))
	}
	if nodes := r.Leaving(); len(nodes) > 0 {
		lines = append(lines, fmt.Sprintf("%s: leaves %s", r.Now.Name, plan.SomeNodes(nodes)))
	}
	return lines
}

func (c *Client) relabellings(ctx context.Context, relabelled []registry.Node) ([]plan.Relabelling, error) {
	if err := c.reader().NeedCatalog(ctx); err != nil {
		return nil, err
	}
	return c.groups().Relabellings(ctx, relabelled)
}
