package runner

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/containerd/errdefs"
	"github.com/docker/compose/v5/pkg/api"
	"github.com/docker/compose/v5/pkg/compose"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// guestsOn returns the names of the containers on a network that are not the group's services. One
// that does not run counts too: it could not start on a network that was replaced.
func (n Node) guestsOn(ctx context.Context, l project.Local, name string) (guests []string, err error) {
	all, err := n.Docker.Client().ContainerList(ctx, client.ContainerListOptions{All: true})
	if err != nil {
		return nil, fmt.Errorf("cannot list the containers: %w", err)
	}
	for _, c := range all.Items {
		isOwn := c.Labels[project.GroupLabel] == l.Group && (c.Labels[api.OneoffLabel] != "True" || c.State != "running")
		if !isOwn && c.NetworkSettings != nil && c.NetworkSettings.Networks[name] != nil {
			guests = append(guests, strings.TrimPrefix(c.Names[0], "/"))
		}
	}
	slices.Sort(guests)
	return guests, nil
}

// A networkChange is a network of the group that exists with other options than the project has.
type networkChange struct {
	key, name string
	guests    []string // while it has any, it cannot be replaced
}

func (c networkChange) problem() string {
	return fmt.Sprintf("needs the network %s with other options, but it is in use by %s; give the network a new name, or remove those containers first", c.name, strings.Join(c.guests, ", "))
}

func (n Node) changedNetworks(ctx context.Context, l project.Local, wanted types.Networks) (changes []networkChange, err error) {
	existing, err := n.Docker.Client().NetworkList(ctx, client.NetworkListOptions{Filters: inProject(l)})
	if err != nil {
		return nil, fmt.Errorf("cannot list the networks: %w", err)
	}
	for _, old := range existing.Items {
		key := old.Labels[api.NetworkLabel]
		config, isUsed := wanted[key]
		hasSuccessor := config.Name != old.Name && slices.ContainsFunc(existing.Items, func(other network.Summary) bool { return other.Name == config.Name })
		if !isUsed || bool(config.External) || hasSuccessor {
			continue
		}
		hash, err := compose.NetworkHash(&config)
		if err != nil {
			return nil, err
		}
		if hash == old.Labels[api.ConfigHashLabel] {
			continue
		}
		change := networkChange{key: key, name: old.Name}
		if config.Name == old.Name { // after a rename, the old one just stays
			change.guests, err = n.guestsOn(ctx, l, old.Name)
		}
		if err != nil {
			return nil, err
		}
		changes = append(changes, change)
	}
	return changes, nil
}

// planNetworks comes BEFORE anything is stopped. It reports whether a network has to be replaced.
func (r *run) planNetworks(ctx context.Context) (replaces bool, err error) {
	changes, err := r.changedNetworks(ctx, r.local, r.project.Networks)
	if err != nil {
		return false, err
	}
	for _, change := range changes {
		if len(change.guests) == 0 {
			replaces = true
			continue
		}
		for _, s := range r.services {
			if _, uses := s.Resources["networks"][change.key]; uses && s.changed && r.mode.trial {
				return false, fmt.Errorf("service %s %s", s.Name, change.problem())
			}
		}
		r.warnf(r.local, "the network %s keeps its options, because it is in use by %s", change.name, strings.Join(change.guests, ", "))
		r.project.Networks[change.key] = types.NetworkConfig{Name: change.name, External: true}
	}
	return replaces, nil
}

// createExternalNetworks makes those that nobody has, as `docker network create NAME` does. They are no group's, and stay.
func (r *run) createExternalNetworks(ctx context.Context, s service) error {
	for _, key := range slices.Sorted(maps.Keys(s.Resources["networks"])) {
		wanted := s.resource("networks", key)
		if !wanted.External || s.hasAddressOn(key) {
			continue
		}
		_, err := r.Docker.Client().NetworkInspect(ctx, wanted.Name, client.NetworkInspectOptions{})
		if errdefs.IsNotFound(err) {
			_, err = r.Docker.Client().NetworkCreate(ctx, wanted.Name, client.NetworkCreateOptions{})
		}
		if err != nil && !errdefs.IsConflict(err) { // another group was faster
			return fmt.Errorf("cannot create the network %s: %w", wanted.Name, err)
		}
	}
	return nil
}

// hasAddressOn reports whether a service needs a certain subnet, which only an operator knows.
func (s service) hasAddressOn(key string) bool {
	settings := field[map[string]object](s.Definition, "networks")[key]
	return settings["ipv4_address"] != nil || settings["ipv6_address"] != nil
}

// replaceNetworks does at once for all services what one alone cannot: no container may be on a network that is replaced.
func (r *run) replaceNetworks(ctx context.Context) error {
	// Compose stops and reconnects the containers, and replaces none.
	options := createOptions()
	options.Recreate = api.RecreateNever
	for _, s := range r.services { // it also creates those that are missing
		if err := r.offerVolumes(ctx, s); err != nil {
			return fmt.Errorf("service %s: %w", s.Name, err)
		}
	}
	return r.compose.Create(context.WithoutCancel(ctx), r.project, options)
}

// removeNetworks leaves those that other projects use.
func (n Node) removeNetworks(ctx context.Context, l project.Local) error {
	networks, err := n.Docker.Client().NetworkList(ctx, client.NetworkListOptions{Filters: inProject(l)})
	if err != nil {
		return fmt.Errorf("cannot list the networks: %w", err)
	}
	for _, one := range networks.Items {
		guests, err := n.guestsOn(ctx, l, one.Name)
		if len(guests) > 0 {
			err = fmt.Errorf("it is in use by %s", strings.Join(guests, ", "))
		}
		if err == nil {
			_, err = n.Docker.Client().NetworkRemove(ctx, one.ID, client.NetworkRemoveOptions{})
		}
		if err != nil {
			n.warnf(l, "the network %s stays: %v", one.Name, err)
		}
	}
	return nil
}
