package operation

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/httpprobe"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Examine returns the problems of some services, by name.
func (o *Operation) Examine(ctx context.Context, names []string, mustAnswer bool) (map[string]string, error) {
	_, services, err := o.Assigned()
	if err != nil {
		return nil, err
	}
	request := spec.Request{Purpose: spec.Repair, Services: lists.Map(services, spec.Decode)}
	status, err := o.Host().Status(ctx, request)
	if err != nil {
		return nil, err
	}
	problems := map[string]string{}
	for _, name := range names {
		if f := health.Healthy(status, state.TrialRecord{}, name); f.Problem != "" {
			problems[name] = observe.Redact(o.Local, f.Problem)
		}
	}
	for _, s := range services {
		if mustAnswer && slices.Contains(names, s.Name) && problems[s.Name] == "" {
			problems[s.Name] = o.findSilentSite(ctx, s, status.Containers.Of(s.Name))
		}
	}
	maps.DeleteFunc(problems, func(_, problem string) bool { return problem == "" })
	return problems, nil
}

// findSilentSite returns the problem of the first site that a container does not answer for, or "". It needs no certificate.
func (o *Operation) findSilentSite(ctx context.Context, s project.Service, containers state.Containers) string {
	for _, route := range s.Routes {
		for _, c := range containers.Active() {
			if route.IsUnchecked {
				continue
			}
			response, err := o.Host().Request(ctx, c, route, httpprobe.Patient)
			if err != nil {
				return "cannot be asked for its page: " + err.Error()
			}
			if !response.Status.IsAnswer() {
				return fmt.Sprintf("%s for %s", response.Status, route.URL())
			}
		}
	}
	return ""
}
