package runner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// This file keeps services away from their data while it is copied or replaced.

var errHeld = errors.New("is stopped while its data is copied")

// awaitRelease lets a trial wait for a hold of its services, BEFORE it takes the lock that the release needs.
func awaitRelease(ctx context.Context, l project.Local, a project.Assignment, m mode) error {
	var at int
	err := await(ctx, func() (bool, error) {
		held := l.Hold()
		at = slices.IndexFunc(a.Services, func(s project.Assigned) bool { return m.trial && held.Has(s.Name) })
		return at < 0, nil
	})
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("service %s %w", a.Services[at].Name, errHeld)
	}
	return err
}

func isOnTrial(l project.Local) bool { return slices.Contains(project.GroupsOnTrial(l.Root), l.Group) }

// lockWhen takes project.TurnLock at a time when a condition holds.
func lockWhen(ctx context.Context, l project.Local, condition func() bool) (unlock func(), err error) {
	err = await(ctx, func() (bool, error) {
		unlock, err = lock(ctx, l.Path(project.TurnLock))
		if err != nil || condition() {
			return err == nil, err
		}
		unlock()
		return false, nil
	})
	return unlock, err
}

// oneOffPatience is how long an operation waits for the jobs that use its data.
const oneOffPatience = 15 * time.Minute

// lockBetweenJobs is lockWhen at a time when no one-off container of the group uses some data, if that comes soon enough.
func (o *operation) lockBetweenJobs(ctx context.Context, data []location, condition func() bool) (unlock func(), err error) {
	began, hasSaid := time.Now(), false
	return lockWhen(ctx, o.local, func() bool {
		busy := o.requireNoUser(ctx, o.local, data, func(u user) bool { return u.isOneOff })
		if busy == nil || time.Since(began) > oneOffPatience { // the caller looks again
			return condition()
		}
		if !hasSaid {
			o.notef("waiting, because %v", busy)
		}
		hasSaid = true
		return false
	})
}

func always() bool { return true }

// A user is a container that has some data mounted.
type user struct {
	id, name     string
	service      string // if it is an instance of the group's
	runs, writes bool
	isOneOff     bool // of the group: a job, or nodectl run
	isGuest      bool // it is in the network namespace of one that writes
	what         string
}

// usersOf returns the oldest first.
func (n Node) usersOf(ctx context.Context, l project.Local, data []location) (users []user, err error) {
	all, err := n.Docker.Client().ContainerList(ctx, client.ContainerListOptions{All: true})
	if err != nil {
		return nil, fmt.Errorf("cannot list the containers: %w", err)
	}
	for _, c := range slices.Backward(all.Items) { // a guest is younger than its host
		isAboutToStart := c.Labels[api.OneoffLabel] == "True" && time.Since(time.Unix(c.Created, 0)) < time.Minute
		isIdle := c.State == container.StateCreated && !isAboutToStart
		u := user{id: c.ID, name: strings.TrimPrefix(c.Names[0], "/"), runs: c.State != container.StateExited && !isIdle}
		if c.Labels[project.GroupLabel] == l.Group && c.Labels[api.OneoffLabel] == "False" {
			u.service = c.Labels[api.ServiceLabel]
		}
		u.isOneOff = c.Labels[project.GroupLabel] == l.Group && c.Labels[api.OneoffLabel] == "True"
		for _, m := range c.Mounts {
			at := slices.IndexFunc(data, func(d location) bool {
				isInside := m.Source != "" && isBelow(d.path, bindLocation(m.Source))
				isAround := m.Source != "" && m.RW && d.place.Volume == "" && !project.IsSystemPath(m.Source) && isBelow(bindLocation(m.Source), d.path)
				return !d.IsRemote && (isInside || isAround || m.Name != "" && m.Name == d.place.Volume)
			})
			if at >= 0 && !u.writes {
				u.what, u.writes = data[at].Name, m.RW
			}
		}
		u.isGuest = !isStranger(u) && slices.ContainsFunc(users, func(host user) bool { return host.writes && c.HostConfig.NetworkMode == "container:"+host.id })
		if u.what != "" || u.isGuest {
			users = append(users, u)
		}
	}
	return users, nil
}

// requireNoUser fails if a container that runs is in the way.
func (n Node) requireNoUser(ctx context.Context, l project.Local, data []location, isInTheWay func(user) bool) error {
	users, err := n.usersOf(ctx, l, data)
	for _, u := range users {
		if u.runs && isInTheWay(u) {
			return fmt.Errorf("the container %s also uses %s; stop it, or wait until it has ended", u.name, u.what)
		}
	}
	return err
}

// evict holds services, and removes their containers: a restart policy or an operator could start one that is only
// stopped. The caller has project.TurnLock.
func (n Node) evict(ctx context.Context, l project.Local, h project.Hold) error {
	v, err := n.survey(ctx, l, "", nil)
	if err != nil {
		return err
	}
	if err := v.save(); err != nil {
		return err
	}
	if err := l.SetHold(h); err != nil {
		return err
	}
	for _, c := range v.found.Containers { // the newest first, which depend on the others
		name := c.Config.Labels[api.ServiceLabel]
		if !h.Has(name) {
			continue
		}
		if err := n.remove(context.WithoutCancel(ctx), c.ID); err != nil { // only a missing one is brought back
			return fmt.Errorf("cannot stop service %s: %w", name, err)
		}
	}
	return nil
}
