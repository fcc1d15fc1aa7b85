// Package census reads what a node's Compose groups should run, and what its engine has, for package condition to compare.
// It runs on each node: package observe calls it in the helper process, and package workload in noded.
package census

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/hostpath"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// secretsDir is local.SecretsDir, whose package is above this one.
const secretsDir = "/run/corebox/secrets"

// A Census is of the node that has this root directory.
type Census struct {
	Root        string
	definitions map[string]project.Service // the definitions of the last call of Wants, by ID, without their files
}

// Wants returns the services of all groups, and why some groups are left out, by name.
func (c *Census) Wants() (wants []condition.Want, failures map[string]error) {
	definitions, failures := map[string]project.Service{}, map[string]error{}
	mounts := NewMounts()
	for _, l := range projectdir.Locals(c.Root) {
		a, err := l.Assignment()
		if err != nil {
			failures[l.Group] = err
		}
		for _, assigned := range a.Services {
			s, known := c.definitions[assigned.DefinitionID]
			if !known {
				s, err = l.Definition(assigned.DefinitionID)
			}
			if !known && err != nil {
				failures[l.Group] = fmt.Errorf("cannot read service %s: %w", assigned.Name, err)
				continue
			}
			s.Files = nil
			definitions[assigned.DefinitionID] = s
			wants = append(wants, WantOf(l, s, mounts))
		}
	}
	c.definitions = definitions
	return wants, failures
}

// Mounts returns the node's mount points.
type Mounts func() (hostpath.Points, error)

// NewMounts returns Mounts for one look at several services. They are read once, and only if a service needs them.
func NewMounts() Mounts { return sync.OnceValues(hostpath.MountPoints) }

// WantOf returns what a node should do about a service now.
func WantOf(l projectdir.Local, s project.Service, mounts Mounts) condition.Want {
	w := condition.Want{Group: l.Group, Service: s.Name, Scale: s.Scale(), Networks: s.JoinedNetworks(), Once: s.Once, MayEnd: s.Completes}
	if s.Lock != nil {
		w.Lock = s.Lock.Name
		w.LockedSince = projectdir.HeldSince(l.Root, s.Lock.Name)
		w.StandsBy = w.LockedSince.IsZero()
	}
	w.IsHeld, w.IsStopped = l.Hold().Has(s.Name), s.IsStopped()
	w.IsClosed, w.IsHalted, w.WhyStuck = entrance.IsClosed(l), entrance.IsHalted(l), entrance.WhyStuck(l)
	if mayBeSetUp(s) {
		w.MayEnd, w.MayBeSetUp = true, true
	}
	w.HasCompleted = w.MayEnd && s.Lock == nil && exists(completedMark(l.Root, w))
	for i := range w.Scale {
		number := strconv.Itoa(i + 1)
		if s.Lock == nil && exists(l.StopMark(s.Name, number)) { // a standby's is stopped by its unit
			w.Stopped = append(w.Stopped, number)
			w.HasCompleted = false // its exit may have been noted before its stop
		}
	}
	for _, name := range slices.Sorted(maps.Values(s.Secrets)) {
		if !exists(filepath.Join(l.Root, secretsDir, name)) {
			w.LacksSecret = name
		}
	}
	gap, _ := hostpath.FindGap(l, s.Name, mounts) // without the mount points, boxd refuses the start and says why
	if text := gap.Text(l.Group, s.Name); text != "" {
		w.LacksData = project.Redact(text, l.Hidden())
	}
	return w
}

// mayBeSetUp reports whether a service has no restart policy, no port, no health check and no standbys.
func mayBeSetUp(s project.Service) bool {
	serves := s.HasRestartPolicy() || s.DeclaresPorts() || s.HasHealthcheck()
	return !serves && !s.Completes && s.Lock == nil
}

// Facts inspects the containers that the filters select, except the containers of pods, which Kubernetes looks after.
func (c *Census) Facts(ctx context.Context, boxd client.APIClient, filters client.Filters) (condition.Facts, error) {
	facts := condition.Facts{Networks: map[string]string{}}
	list, err := boxd.ContainerList(ctx, client.ContainerListOptions{All: true, Filters: filters})
	if err != nil {
		return facts, fmt.Errorf("cannot list the containers: %w", err)
	}
	inGroups := false
	for _, summary := range list.Items {
		if len(summary.Names) == 0 || strings.HasPrefix(summary.Names[0], "/k8s_") {
			continue
		}
		found, err := boxd.ContainerInspect(ctx, summary.ID, client.ContainerInspectOptions{})
		if errdefs.IsNotFound(err) {
			continue
		}
		if err != nil {
			return facts, fmt.Errorf("cannot inspect the container %s: %w", summary.Names[0][1:], err)
		}
		facts.Containers = append(facts.Containers, found.Container)
		inGroups = inGroups || summary.Labels[project.GroupLabel] != ""
	}
	if !inGroups {
		return facts, nil
	}
	networks, err := boxd.NetworkList(ctx, client.NetworkListOptions{})
	if err != nil {
		return facts, fmt.Errorf("cannot list the networks: %w", err)
	}
	for _, network := range networks.Items {
		facts.Networks[network.Name] = network.ID
	}
	return facts, nil
}

// NoteCompletions remembers which services have done their work in this boot. A prune removes their
// containers, which must not make them run again.
func (c *Census) NoteCompletions(wants []condition.Want, facts condition.Facts) (err error) {
	for _, w := range wants {
		for _, one := range facts.Containers {
			if !w.Owns(one) {
				continue
			}
			if w.WasStopped(one) && one.State.Running { // its start was missed
				err = errors.Join(err, c.NoteStop(one.Config.Labels, false))
			}
			// The hold is read AFTER the facts: a service that it has stopped has not completed.
			if w.MayEnd && !(projectdir.Local{Root: c.Root, Group: w.Group}).Hold().Has(w.Service) {
				err = errors.Join(err, mark(completedMark(c.Root, w), w.HasDoneItsWork(one)))
			}
		}
	}
	return err
}

// NoteStop remembers whether somebody has stopped the container that has these labels. The engine
// says that only in an event, and a prune may remove the container.
func (c *Census) NoteStop(labels map[string]string, stopped bool) error {
	l := projectdir.Local{Root: c.Root, Group: labels[project.GroupLabel]}
	isHeld := stopped && l.Hold().Has(labels[condition.ServiceLabel])
	if labels[condition.OneOffLabel] == "True" || isHeld {
		return nil
	}
	return mark(l.StopMark(labels[condition.ServiceLabel], labels[condition.NumberLabel]), stopped)
}

func completedMark(root string, w condition.Want) string {
	return filepath.Join(root, project.RunDir, "completed", w.Group+"."+w.Service)
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

func mark(name string, set bool) error {
	if !set {
		return os.RemoveAll(name)
	}
	return WriteMark(name, "")
}

// WriteMark writes a file that need not outlast a boot, and creates its directory.
func WriteMark(name, text string) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return os.WriteFile(name, []byte(text), 0o600)
}
