// Package operator has the commands of `nodectl kubernetes`. Each checks a change, stores it, and
// waits for the nodes' agents, which go on if it is interrupted. Repeating one is safe.
package operator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/download"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/record"
	"github.com/corebox-os/corebox/pkg/model/advice"
)

const readTimeout = 30 * time.Second

// An Operator runs commands until their context's deadline.
type Operator struct {
	Store    *clientv3.Client
	Applets  []string // of the image, for checking the group's config
	Author   string   // of the group's revisions
	Say      func(line string)
	Problems io.Writer // of the group's config
}

func (o Operator) read(ctx context.Context) (plan.Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	return record.Read(ctx, o.Store)
}

var errDisabling = errors.New("Kubernetes is being disabled; run 'nodectl kubernetes disable --delete-objects' to finish that") //nolint:staticcheck // a name

// enabled returns a cluster that has Kubernetes, and is to keep it.
func (o Operator) enabled(ctx context.Context) (plan.Cluster, error) {
	c, err := o.read(ctx)
	switch {
	case err != nil:
		return c, err
	case c.Spec.ID == "":
		return c, record.ErrNotEnabled
	case c.Spec.Disabled:
		return c, errDisabling
	}
	return c, nil
}

// store replaces the spec that was checked with an edited one. The nodes then retry what has failed.
func (o Operator) store(ctx context.Context, checked plan.Spec, edit func(*plan.Spec)) error {
	return record.ChangeSpec(ctx, o.Store, func(s *plan.Spec) error {
		if s.ID != checked.ID || s.Generation != checked.Generation {
			return errors.New("another operator has changed Kubernetes meanwhile; try again")
		}
		edit(s)
		s.Generation = checked.Generation + 1
		return nil
	})
}

// await prints what the nodes do until a condition holds, or one of the watched nodes is stuck.
// It returns the cluster as it last read it.
func (o Operator) await(ctx context.Context, watched func(plan.Member) bool, done func(plan.Cluster) bool) (plan.Cluster, error) {
	printed, said := map[string]string{}, map[string]bool{}
	pending := "the store does not respond"
	for tick := time.Tick(time.Second); ; {
		c, err := o.read(ctx)
		if err == nil {
			pending = "the control plane has not finished"
			if problems := c.Unusable(); len(problems) > 0 {
				pending = strings.Join(problems, "; ")
			}
			for _, m := range slices.Backward(c.Members) {
				if state, ok := c.State(m); !ok && watched(m) {
					pending = m.Name + ": " + state
				}
			}
			for _, m := range c.Members {
				state, _ := c.State(m)
				if watched(m) && state != "pending" && printed[m.Name] != state {
					printed[m.Name] = state
					o.Say("  " + m.Name + ": " + state)
				}
				if err := c.Stuck(m); err != nil && watched(m) {
					return c, fmt.Errorf("%w; the node keeps trying, and 'nodectl kubernetes status' shows how it goes", err)
				}
			}
			if done(c) {
				return c, nil
			}
			leader, _ := c.Leader()
			installing := c.AddonsDue() || leader.Step == plan.ApplyAddons
			outdated := installing || leader.Generation != c.Spec.Generation // its verdict may advise the command that runs
			for _, problem := range c.Unusable() {
				if !outdated && !said[problem] {
					said[problem] = true
					o.Say("  waiting: " + problem)
				}
			}
		}
		select {
		case <-tick:
		case <-ctx.Done():
			return c, fmt.Errorf("gave up waiting; the nodes go on: %s", pending)
		}
	}
}

func everyMember(plan.Member) bool { return true }

// settle waits for all nodes until a condition holds, and says how many are ready.
func (o Operator) settle(ctx context.Context, done func(plan.Cluster) bool) error {
	c, err := o.await(ctx, everyMember, done)
	if err != nil {
		return err
	}
	o.sayReady(c)
	return nil
}

func (o Operator) sayReady(c plan.Cluster) {
	ready := lists.Count(c.Members, func(m plan.Member) bool { return m.Active && m.Ready })
	o.Say(fmt.Sprintf("Kubernetes %s: %d of %d nodes are Ready", c.Spec.Version, ready, len(c.Members)))
}

// Upgrade takes the cluster to a version, or to the latest patch of 1.MINOR.
func (o Operator) Upgrade(ctx context.Context, wanted string) error {
	c, err := o.enabled(ctx)
	if err != nil {
		return err
	}
	mirror := download.Mirror(c.Spec.Mirror)
	version, err := mirror.Resolve(ctx, wanted)
	if err != nil {
		return err
	}
	if err := c.CheckUpgrade(version); err != nil {
		return err
	}
	hashes, err := pin(ctx, c.Spec, mirror, version)
	if err != nil {
		return err
	}
	if err := o.store(ctx, c.Spec, func(s *plan.Spec) { s.Version, s.Programs = version, hashes }); err != nil {
		return err
	}
	return o.settle(ctx, plan.Cluster.Done)
}

// pin returns the hashes of a version's programs. Those that the spec has pinned do not change.
func pin(ctx context.Context, s plan.Spec, mirror download.Mirror, v plan.Version) (map[string]string, error) {
	hashes, err := mirror.Hashes(ctx, v)
	if err != nil || v != s.Version {
		return hashes, err
	}
	for name, pinned := range s.Programs {
		if path.Base(name) == plan.ImageArchive { // it differs from one bundle to the next
			continue
		}
		if hashes[name] != "" && hashes[name] != pinned {
			return nil, fmt.Errorf("the published hash of %s %s differs from the one that the cluster has pinned", name, v)
		}
		hashes[name] = pinned
	}
	return hashes, nil
}

// Renew has the control plane replace its certificates now.
func (o Operator) Renew(ctx context.Context) error {
	c, err := o.enabled(ctx)
	if err != nil {
		return err
	}
	if err := o.store(ctx, c.Spec, func(s *plan.Spec) { s.Renewals++ }); err != nil {
		return err
	}
	return o.settle(ctx, plan.Cluster.NodesAreDone)
}

// Remove drains and resets a node, takes its label, and deletes it from Kubernetes. With force the
// node is not drained, and not waited for if it is down.
func (o Operator) Remove(ctx context.Context, name string, force bool) error {
	c, err := o.enabled(ctx)
	if err != nil {
		return err
	}
	if err := c.CheckRemoval(name, force); err != nil {
		return err
	}
	err = o.store(ctx, c.Spec, func(s *plan.Spec) {
		s.Leaving = slices.Compact(slices.Sorted(slices.Values(append(s.Leaving, name))))
		if force && !slices.Contains(s.Undrained, name) {
			s.Undrained = append(s.Undrained, name)
		}
	})
	if err != nil {
		return err
	}
	isLeaver := func(m plan.Member) bool { return m.Name == name }
	_, err = o.await(ctx, isLeaver, func(c plan.Cluster) bool {
		m, isMember := c.Member(name)
		_, isReset := c.State(m)
		abandoned := force && !m.Active
		return abandoned || !isMember || isReset
	})
	if err != nil {
		return err
	}
	if err := o.label(ctx, name, ""); err != nil {
		return err
	}
	if _, err := o.await(ctx, isLeaver, func(c plan.Cluster) bool { return !slices.Contains(c.Spec.Leaving, name) }); err != nil {
		return err
	}
	o.Say(name + ": removed from Kubernetes")
	return nil
}

// label grants a node a role, or with none takes the label away.
func (o Operator) label(ctx context.Context, name string, role plan.Role) error {
	_, err := registry.Change(ctx, o.Store, name, func(n *registry.Node) error {
		if role == "" {
			return n.Grant(nil, []string{plan.Label})
		}
		return n.Grant(registry.Labels{plan.Label: string(role)}, nil)
	})
	if _, isGone := errors.AsType[registry.UnknownError](err); isGone && role == "" {
		return nil
	}
	return err
}

// Disable resets every node, and deletes Kubernetes' objects. The labels and the data of volumes stay.
func (o Operator) Disable(ctx context.Context) error {
	c, err := o.read(ctx)
	if err != nil {
		return err
	}
	if c.Spec.ID == "" {
		return record.ErrNotEnabled
	}
	if err := c.CheckStrays(); err != nil {
		return err
	}
	for _, m := range c.Members {
		if !m.Live {
			return fmt.Errorf("%s is down, and would keep running pods; start it, or run 'nodectl kubernetes remove --force %[1]s'", m.Name)
		}
	}
	if err := o.store(ctx, c.Spec, func(s *plan.Spec) { s.Disabled = true }); err != nil {
		return err
	}
	_, err = o.await(ctx, everyMember, func(c plan.Cluster) bool {
		return !slices.ContainsFunc(c.Members, func(m plan.Member) bool {
			unaware := m.Active && m.Generation != c.Spec.Generation // after an interrupted command, the agent may be gone
			return unaware || m.Joined != "" || m.Begun
		})
	})
	if err != nil {
		return err
	}
	groups, err := o.openGroups(ctx)
	if err != nil {
		return err
	}
	if err := o.rollOut(ctx, groups, groups.Draft(plan.Label, nil)); err != nil {
		return err
	}
	if err := record.Erase(ctx, o.Store); err != nil {
		return err
	}
	o.Say("Kubernetes is disabled")
	return nil
}

func (o Operator) openGroups(ctx context.Context) (*catalog.Catalog, error) {
	groups, err := catalog.Open(ctx, o.Store, o.Applets)
	if err != nil {
		return nil, err
	}
	groups.Words = advice.Words{OfNodectl: true}
	return groups, nil
}

// rollOut stores a revision of the group, and waits for it.
func (o Operator) rollOut(ctx context.Context, groups *catalog.Catalog, d catalog.Draft) error {
	revision, stored, err := catalog.Writer{Store: o.Store}.Set(ctx, groups, d, o.Author)
	if err != nil {
		return err
	}
	if stored {
		o.Say(fmt.Sprintf("rolling out revision %d of the group %s", revision.Number, plan.Label))
	}
	status, err := records.Wait(ctx, o.Store, plan.Label, revision.Number, func(rollout.Status) {}, func(error) {})
	if err != nil {
		return fmt.Errorf("gave up waiting for the rollout; see 'nodectl group status %s': %v", plan.Label, err)
	}
	if status.Failure != nil {
		return fmt.Errorf("cannot roll out the group %s to %s: %s", plan.Label, status.Failure.Node, status.Failure.Reason)
	}
	failed := slices.ContainsFunc(status.Members, func(m rollout.Member) bool { return m.Standing == rollout.Failed })
	if failed || status.Halted() || status.Target.Number != revision.Number {
		return fmt.Errorf("cannot roll out the group %s: %s; see 'nodectl group status %[1]s'", plan.Label, status.Summary())
	}
	return nil
}
