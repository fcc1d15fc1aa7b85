package apps

import (
	"context"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/base/size"
)

// A Repository is what the backups of an application take at their destination.
type Repository struct {
	Application string   `json:"application"`
	Services    []string `json:"services"`
	IsInherited bool     `json:"inherited"`
	Bytes       *int64   `json:"bytes"`        // nil until a backup has measured it
	Growth      *int64   `json:"growthPerDay"` // in bytes, after retention; nil until the second day
	// KeepsExpired says that the destination refuses to delete the expired snapshots.
	KeepsExpired bool `json:"keepsExpired,omitempty"`
}

// Row returns the application, the services, the size and the growth, for people.
func (r Repository) Row() []string {
	bytes, growth := "not measured yet", "not known yet"
	if r.Bytes != nil {
		bytes = size.Human(uint64(max(0, *r.Bytes)))
	}
	switch {
	case r.Growth == nil:
	case *r.Growth < 0:
		growth = "-" + size.Human(uint64(-*r.Growth)) + " a day"
	default:
		growth = "+" + size.Human(uint64(*r.Growth)) + " a day"
	}
	if r.KeepsExpired {
		growth += "; append-only"
	}
	return []string{r.Application, strings.Join(r.Services, ","), bytes, growth}
}

func (c *Client) repositoriesOf(ctx context.Context, p catalog.Project) (all []Repository, err error) {
	found, err := c.groups().Repositories(ctx, p)
	for _, f := range found {
		r := Repository{Application: p.Draft.Group, Services: f.Services, IsInherited: f.IsInherited, Growth: f.Upkeep.Growth, KeepsExpired: f.Upkeep.KeepsExpired}
		if !f.Upkeep.Measured.IsZero() {
			r.Bytes = new(f.Upkeep.Size)
		}
		all = append(all, r)
	}
	return all, err
}
