package appstatus

import (
	"context"
	"fmt"
	"slices"
)

// RunningOn returns the services that work on a node, as APPLICATION/SERVICE.
func (r *Reader) RunningOn(ctx context.Context, node string) ([]string, error) {
	return r.servicesOn(ctx, node, running)
}

// CheckReturned takes an earlier result of RunningOn, and fails while one of those services should work there and does not.
func (r *Reader) CheckReturned(ctx context.Context, node string, earlier []string) error {
	if len(earlier) == 0 {
		return nil
	}
	missing, err := r.servicesOn(ctx, node, starting, failing, down, unknown)
	if err != nil {
		return err
	}
	for _, name := range earlier {
		if slices.Contains(missing, name) {
			return fmt.Errorf("service %s does not work yet", name)
		}
	}
	return nil
}

func (r *Reader) servicesOn(ctx context.Context, node string, states ...string) (names []string, err error) {
	apps, err := r.Read(ctx, "")
	for _, a := range apps {
		for _, s := range a.Services {
			if slices.ContainsFunc(s.Instances, func(i Instance) bool { return i.Node == node && slices.Contains(states, i.State) }) {
				names = append(names, a.Name+"/"+s.Name)
			}
		}
	}
	return names, err
}
