package facts

import (
	"context"
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// wantResettlement wants some services of a lost node on another. The placement refuses a service with data, unless the
// intent gives that data up. Migrations run only then.
func (r *Reader) wantResettlement(ctx context.Context, c *Change) error {
	i := c.Intent
	p, err := r.Catalog.Current(ctx, i.Application)
	if err != nil {
		return err
	}
	for _, name := range i.Services {
		if p.Index(name) < 0 {
			return fmt.Errorf("%s has no service %q", i.Application, name)
		}
	}
	if err := r.Catalog.Pin(&p, i.Services, i.Node); err != nil {
		return err
	}
	p.Draft.Note = fmt.Sprintf("move %s from a lost node to %s", strings.Join(i.Services, ", "), i.Node)
	p.Draft.Cause = project.Cause{Verb: string(plan.Resettle), Services: i.Services}
	if len(i.Overrides.EmptyVolumes) == 0 {
		return r.wantArrivals(ctx, c, p, nil)
	}
	p.Draft.Consents = i.Overrides
	return r.WantDraft(ctx, c, p.Draft)
}
