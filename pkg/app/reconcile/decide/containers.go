package decide

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// A containerView has the node's containers as they will be after the operations that are planned so far.
type containerView struct {
	facts *state.Facts

	// remaining are the group's containers, without the containers that Prepare removes.
	remaining state.Containers
}

// activeOf returns the containers of a service that can write, with its one-off containers first.
func (v *containerView) activeOf(service string) state.Containers {
	return append(v.oneOffs(service), v.remaining.Of(service).Active()...)
}

func (v *containerView) oneOffs(service string) state.Containers {
	return v.facts.Others.Of(service).Active().Where(v.isOwn)
}

func (v *containerView) isOwn(c *state.Container) bool { return c.Group == v.facts.Local.Group }

// isOfProject reports whether a container has the group's name or the adopted project's name as its project.
func (v *containerView) isOfProject(c *state.Container, adopted string) bool {
	return c.Project == v.facts.Local.Group || adopted != "" && c.Project == adopted
}

// losesContainers reports whether Prepare removes some of a service's containers.
func (v *containerView) losesContainers(service string) bool {
	return len(v.remaining.Of(service)) < len(v.facts.Containers.Of(service))
}

// holdersOf returns the container that has published each of some ports, if any has.
func (v *containerView) holdersOf(ports []spec.Port) map[spec.Port]*state.Container {
	byNumber := map[uint16][]spec.Port{}
	for _, port := range ports {
		byNumber[port.Number()] = append(byNumber[port.Number()], port)
	}
	delete(byNumber, 0) // the engine chooses those
	holders := map[spec.Port]*state.Container{}
	for _, c := range slices.Concat(v.facts.Containers, v.facts.Others) {
		for _, has := range c.Ports {
			for _, port := range byNumber[has.PublicPort] {
				if holders[port] == nil && has.Type == port.Protocol && port.Overlaps(has.IP) {
					holders[port] = c
				}
			}
		}
	}
	return holders
}

// An operationList collects the operations of a plan. Plan describes its fields.
type operationList struct {
	containers *containerView

	prepare       []Operation
	updates       []Update
	finish        []Operation
	isProvisional bool
	postponed     error
}

// remove adds an operation to Prepare.
func (o *operationList) remove(some state.Containers) {
	if len(some) == 0 {
		return
	}
	o.prepare = append(o.prepare, Remove{some})
	o.containers.remaining = o.containers.remaining.Where(func(c *state.Container) bool { return !slices.Contains(some, c) })
}
