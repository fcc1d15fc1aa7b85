package workload

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// Containers returns the containers that a name means: the container of that name, or else the container of a Quadlet
// file, or else the containers of a Compose service, which may be written PROJECT/SERVICE or PROJECT-SERVICE.
func (n Node) Containers(ctx context.Context, name string) ([]string, error) {
	all, err := n.containers(ctx)
	if err != nil {
		return nil, err
	}
	found, err := choose(all, name)
	return lists.Map(found, nameOf), err
}

// Replicated returns the project and the service that a name means, if that has several containers.
func (n Node) Replicated(ctx context.Context, name string) (whole string, services []string) {
	all, _ := n.containers(ctx) // Containers reports both errors
	found, _ := choose(all, name)
	if len(found) < 2 {
		return "", nil
	}
	return found[0].Labels[projectLabel], []string{found[0].Labels[serviceLabel]}
}

func choose(all []container.Summary, name string) (found []container.Summary, err error) {
	for _, exact := range []string{name, "systemd-" + name} {
		if i := slices.IndexFunc(all, func(c container.Summary) bool { return nameOf(c) == exact }); i >= 0 {
			return all[i : i+1], nil
		}
	}
	var services []string
	for _, c := range all {
		whole, service := c.Labels[projectLabel], c.Labels[serviceLabel]
		meant := service != "" && slices.Contains([]string{service, whole + "/" + service, whole + "-" + service}, name)
		if meant && c.Labels[oneOffLabel] != "True" {
			found, services = append(found, c), append(services, whole+"/"+service)
		}
	}
	slices.Sort(services)
	services = slices.Compact(services)
	if len(services) > 1 {
		return nil, fmt.Errorf("%q is ambiguous: use %s", name, strings.Join(services, " or "))
	}
	slices.SortFunc(found, func(a, b container.Summary) int { return strings.Compare(nameOf(a), nameOf(b)) })
	return found, nil
}

// Find returns what to restart for a name: containers, or else a unit, or else what has registered
// a service of that name. It leaves out standbys, and then says so.
func (n Node) Find(ctx context.Context, name string) (s Set, standby bool, err error) {
	all, err := n.containers(ctx)
	if err != nil {
		return s, false, err
	}
	found, err := choose(all, name)
	if err != nil {
		return s, false, err
	}
	s, standby = n.owners(found)
	if len(found) > 0 {
		return s, standby, nil
	}
	if service.CheckUnit(name) == nil {
		units, err := n.showUnits(ctx, []string{name})
		if err != nil {
			return s, false, err
		}
		if len(units) == 1 && units[0].load == "loaded" {
			if units[0].barred {
				return s, true, nil
			}
			return Set{Units: []string{units[0].name}}, false, nil
		}
	}
	results, err := n.check(ctx)
	for _, r := range results {
		if r.Kind != drainer.Service || r.Name != name {
			continue
		}
		if r.Unit != "" {
			s = s.With(Set{Units: []string{r.Unit}})
		}
		owning, _ := n.owners(slices.DeleteFunc(slices.Clone(all), func(c container.Summary) bool { return nameOf(c) != containerOf(r) }))
		s = s.With(owning)
	}
	return s, false, err
}

// containerOf returns the name of the container that has registered a service, or "".
func containerOf(r drainer.Result) string {
	if !r.Container {
		return ""
	}
	name, _, _ := strings.Cut(r.ID, ":")
	return name
}

// isOfStoppedService reports whether a container is only kept until its service is started again.
func (n Node) isOfStoppedService(labels map[string]string) bool {
	if !isDeployed(labels) {
		return false
	}
	l := projectdir.Local{Root: string(n.Root), Group: labels[project.GroupLabel]}
	a, _ := l.Assignment() // the restart reports what cannot be read
	return slices.ContainsFunc(a.Services, func(assigned project.Assigned) bool {
		if assigned.Name != labels[serviceLabel] {
			return false
		}
		s, err := l.Definition(assigned.DefinitionID)
		return err == nil && s.IsStopped()
	})
}

// owners puts a unit in the place of a container that it owns: it would remove a container that stops.
func (n Node) owners(containers []container.Summary) (s Set, standby bool) {
	units := n.containerUnits()
	for _, c := range containers {
		owner := ownerOf(nameOf(c), units)
		switch {
		case c.State != container.StateRunning && mayStandBy(c.Labels):
			standby = true
		case n.isOfStoppedService(c.Labels):
		case owner != "":
			s.Units = append(s.Units, owner)
		default:
			s.Containers = append(s.Containers, nameOf(c))
		}
	}
	return s, standby
}

func ownerOf(container string, units map[string]string) string {
	for name, text := range units {
		stem := strings.TrimSuffix(name, ".service")
		prefix, _, isTemplate := strings.Cut(stem, "@*")
		instance, isInstance := strings.CutPrefix(container, "systemd-"+prefix+"_")
		if isTemplate && isInstance {
			return prefix + "@" + instance + ".service"
		}
		if strings.Contains(strings.ReplaceAll(text, "%N", stem), follows+container+"\n") {
			return name
		}
	}
	return ""
}

// UsersOf returns what has asked for a secret by itself: with Secret= in a Quadlet file, or with
// secrets in the Compose file of a group.
func (n Node) UsersOf(ctx context.Context, secret string) (Set, error) {
	all, err := n.containers(ctx)
	users, _ := n.owners(slices.DeleteFunc(all, func(c container.Summary) bool {
		return !slices.Contains(strings.Split(c.Labels[project.SecretsLabel], ","), secret)
	}))
	for name, text := range n.containerUnits() {
		if strings.Contains(text, "\nX-Secret="+secret+"\n") {
			users.Units = append(users.Units, name)
		}
	}
	return users, err
}
