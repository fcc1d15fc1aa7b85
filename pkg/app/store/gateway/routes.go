package gateway

import (
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Routes returns the routes that a group has, or may still get or return to.
func Routes(g rollout.Group, state rollout.Rollout) (all []project.Route) {
	for _, r := range g.Revisions {
		isBeingReverted := state.Phase == rollout.Reverting && r.Is(state.Target)
		if r.Number > state.Target.Number || isBeingReverted || r.Is(state.Goal()) || r.Is(state.Stable) {
			all = append(all, r.Routes...)
		}
	}
	return all
}

// CheckRoutes refuses a name for HTTPS that is invalid, or that another group has. That holds only while no group changes.
func CheckRoutes(name string, routes []project.Route, groups map[string]rollout.Group, states map[string]rollout.Rollout) error {
	if len(routes) > project.MaxRoutes {
		return fmt.Errorf("a project may have %d names for HTTPS, and each path counts as one", project.MaxRoutes)
	}
	for i, route := range routes {
		isSame := func(other project.Route) bool { return other.Host == route.Host }
		if err := project.CheckHost(route.Host); err != nil {
			return err
		}
		if err := route.CheckSettings(); err != nil {
			return err
		}
		for _, earlier := range routes[:i] {
			if err := route.CheckBeside(earlier); err != nil {
				return err
			}
		}
		for other, g := range groups {
			if other != name && slices.ContainsFunc(Routes(g, states[other]), isSame) {
				return fmt.Errorf("the name %s belongs to %s, with all its paths; change it in x-corebox.https or https-redirect or, to take it away from %[2]s, first deploy that without it", route.Host, other)
			}
		}
	}
	return nil
}
