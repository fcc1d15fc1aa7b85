package inspect

import (
	"cmp"
	"context"
	"os"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/node/workload"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

func (s Server) vitals(ctx context.Context, q nodeapi.VitalsQuery) ([]project.Vitals, error) {
	services, err := workload.Node{Root: s.Root}.Vitals(ctx, q.Group)
	if err == nil && q.Usage {
		s.Meter.AddUsage(ctx, q.Group, services)
	}
	return services, err
}

// allVitals looks at several groups at once, so that a group whose services hang keeps no other from the response.
func (s Server) allVitals(ctx context.Context, _ none, out *response[project.GroupVitals]) (err error) {
	const parallel = 16
	groups := projectdir.Locals(string(s.Root))
	results, slots := make(chan project.GroupVitals, len(groups)), make(chan struct{}, parallel)
	for _, l := range groups {
		go func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			services, err := workload.Node{Root: s.Root}.Vitals(ctx, l.Group)
			result := project.GroupVitals{Group: l.Group, Services: services}
			if err != nil {
				result.Failure = err.Error()
			}
			results <- result
		}()
	}
	for range groups {
		err = cmp.Or(err, out.send(<-results)) // it also waits for the others after a failure
	}
	return err
}

// visits has the node's proxy request the group's sites. It waits for them until the request's timeout.
func (s Server) visits(ctx context.Context, g nodeapi.Group) ([]project.FreshVisit, error) {
	return s.Visit(ctx, g.Name), nil
}

func (s Server) data(ctx context.Context, g nodeapi.Group) ([]project.Stored, error) {
	return s.inventory(ctx, project.InventoryRequest{Group: g.Name})
}

func (s Server) allData(ctx context.Context, _ none) ([]project.Stored, error) {
	return s.inventory(ctx, project.InventoryRequest{})
}

func (s Server) allDataInDetail(ctx context.Context, _ none) ([]project.Stored, error) {
	return s.inventory(ctx, project.InventoryRequest{IsDetailed: true})
}

func (s Server) deleteLeftovers(ctx context.Context, g nodeapi.GroupWith[[]string]) ([]project.Stored, error) {
	return s.inventory(ctx, project.InventoryRequest{Group: g.Name, Delete: g.Body})
}

func (s Server) inventory(ctx context.Context, request project.InventoryRequest) ([]project.Stored, error) {
	if len(projectdir.Locals(string(s.Root))) == 0 { // to ask would start boxd
		return nil, nil
	}
	return helpercall.Inventory(ctx, string(s.Root), request, os.Stderr)
}
