package composefile

import (
	"fmt"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// warnOfUpdateConfig names the keys of deploy.update_config that a node does not obey.
func (d *draft) warnOfUpdateConfig() error {
	if d.config.Deploy == nil || d.config.Deploy.UpdateConfig == nil {
		return nil
	}
	c := d.config.Deploy.UpdateConfig
	ignored := func(isSet bool, key, reason string) {
		if isSet {
			d.warnf("service %s: deploy.update_config.%s has no effect: %s", d.Name, key, reason)
		}
	}
	if c.Parallelism != nil {
		allAtOnce := *c.Parallelism == 0 && c.Order != project.StartFirst
		ignored(*c.Parallelism != 1 && !allAtOnce, "parallelism", "a node replaces one container at a time")
	}
	ignored(c.Delay != 0, "delay", "the next container follows as soon as one is healthy")
	ignored(c.Monitor != 0, "monitor", "use x-corebox.settle")
	ignored(c.FailureAction != "" && c.FailureAction != "rollback", "failure_action", "a failure reverts the rollout")
	ignored(c.MaxFailureRatio != 0, "max_failure_ratio", "the first failure reverts the rollout")
	return nil
}

// checkOrders comes AFTER the images are pinned, because they may give a service data.
func (r *reader) checkOrders(services []project.Service) error {
	for i, s := range services {
		reason := s.WhyOnlyOnce()
		for _, other := range services {
			c := r.project.Services[other.Name]
			if reason == "" && slices.Contains([]string{c.NetworkMode, c.Ipc, c.Pid}, types.ServicePrefix+s.Name) {
				reason = other.Name + " runs in its namespaces"
			}
		}
		if reason == "" && len(s.Routes) > 0 { // a container that fails then never takes the place of one that works
			services[i] = s.WithDefaultOrder(project.StartFirst)
			services[i].IsOrderGiven = s.UpdateConfig().Order == project.StartFirst
		}
		if reason != "" && s.UpdateConfig().Order == project.StartFirst {
			return fmt.Errorf("service %s cannot have 'order: start-first', which runs two containers at once: %s", s.Name, reason)
		}
	}
	return nil
}
