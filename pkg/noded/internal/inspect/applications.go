package inspect

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"os"
	"time"

	"github.com/corebox-os/corebox/pkg/app/node/workload"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

// handleApplications adds the routes of appctl. Only vitals, data and visits are open to the group's deployers.
func (s Server) handleApplications(mux *http.ServeMux, stall time.Duration) {
	mux.Handle("GET "+groupsPath+"{name}/vitals", ofGroup(stall, s.vitals))
	mux.Handle("GET "+groupsPath+"{name}/data", ofGroup(stall, s.data))
	mux.Handle("GET "+groupsPath+"{name}/visits", ofGroup(stall, s.visits))
	mux.Handle("POST "+groupsPath+"{name}/delete-leftovers", ofGroup(stall, s.deleteLeftovers))
	mux.Handle("GET /v1/vitals", stream(stall, s.allVitals))
	mux.Handle("GET /v1/data", stream(stall, func(ctx context.Context, _ url.Values, out *response[project.Stored]) error {
		return s.inventory(ctx, project.InventoryRequest{}, out)
	}))
	mux.Handle("GET /v1/data/detailed", stream(stall, func(ctx context.Context, _ url.Values, out *response[project.Stored]) error {
		return s.inventory(ctx, project.InventoryRequest{IsDetailed: true}, out)
	}))
}

func (s Server) vitals(ctx context.Context, r *http.Request, out *response[project.Vitals]) error {
	all, err := workload.Node{Root: s.Root}.Vitals(ctx, r.PathValue("name"))
	if err != nil {
		return err
	}
	if r.URL.Query().Has("usage") {
		s.Meter.AddUsage(ctx, r.PathValue("name"), all)
	}
	return out.sendAll(all)
}

// allVitals looks at several groups at once, so that a group whose services hang keeps no other from the response.
func (s Server) allVitals(ctx context.Context, values url.Values, out *response[project.GroupVitals]) error {
	const parallel = 16
	ctx, cancel, err := withTimeout(ctx, values)
	if err != nil {
		return err
	}
	defer cancel()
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
func (s Server) visits(ctx context.Context, r *http.Request, out *response[project.FreshVisit]) error {
	return out.sendAll(s.Visit(ctx, r.PathValue("name")))
}

func (s Server) data(ctx context.Context, r *http.Request, out *response[project.Stored]) error {
	return s.inventory(ctx, project.InventoryRequest{Group: r.PathValue("name")}, out)
}

func (s Server) deleteLeftovers(ctx context.Context, r *http.Request, out *response[project.Stored]) error {
	request := project.InventoryRequest{Group: r.PathValue("name")}
	if err := json.NewDecoder(r.Body).Decode(&request.Delete); err != nil {
		return invalid("cannot read the paths: %v", err)
	}
	return s.inventory(ctx, request, out)
}

func (s Server) inventory(ctx context.Context, request project.InventoryRequest, out *response[project.Stored]) error {
	if len(projectdir.Locals(string(s.Root))) == 0 { // to ask would start boxd
		return nil
	}
	all, err := helpercall.Inventory(ctx, string(s.Root), request, os.Stderr)
	if err != nil {
		return err
	}
	return out.sendAll(all)
}
