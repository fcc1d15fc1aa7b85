package appstatus

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// RunningOn returns the services that work on a node, as APPLICATION/SERVICE.
func (r *Reader) RunningOn(ctx context.Context, node string) ([]string, error) {
	return r.servicesOn(ctx, node, judge.Running)
}

// CheckReturned takes a node as it was before a reboot and as it is now, and an earlier result of RunningOn. It fails while
// the node has a new problem, or a service of that earlier result should work there and does not.
func (r *Reader) CheckReturned(ctx context.Context, before, now registry.Entry, earlier []string) error {
	if problems := judge.Return(before, now); len(problems) > 0 {
		return errors.New(problems[0].Topic() + ": " + problems[0].Text(r.Words))
	}
	if len(earlier) == 0 {
		return nil
	}
	missing, err := r.servicesOn(ctx, now.Name, judge.Starting, judge.Failing, judge.Down, judge.Unknown)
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
