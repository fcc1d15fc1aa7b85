package operator

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/download"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/manifest"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/record"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// Options are what an operator has given to Enable. What is nil or zero stays as it is, or has its default.
type Options struct {
	Version                    string
	Mirror, Registry           *string
	PodNetwork, ServiceNetwork netip.Prefix
	Addons                     *[]string
}

const undoesEdits = "applying all add-ons again, which undoes edits to them"

// Enable sets Kubernetes up, adopts a cluster of kubernetes.bu, or changes the options of one that is enabled.
func (o Operator) Enable(ctx context.Context, options Options) error {
	c, err := o.read(ctx)
	if err != nil {
		return err
	}
	if c.Spec.Disabled {
		return errDisabling
	}
	stored := c.Spec
	if stored.ID == "" {
		c.Spec, err = o.firstSpec(ctx)
		if err != nil {
			return err
		}
	}
	if err := apply(ctx, &c, options, stored.ID != ""); err != nil {
		return err
	}
	unlabelled := len(c.Members) == 0 || c.Progress.Labelling
	if unlabelled {
		c.Members, err = o.allNodes(ctx)
		if err != nil {
			return err
		}
	}
	if err := c.CheckSetup(); err != nil {
		return err
	}
	if unlabelled {
		if err := o.labelAll(ctx, c.Members); err != nil {
			return err
		}
	}
	if stored.ID != "" && stored.Registry != c.Spec.Registry { // the leader then checks the new one
		err := record.ChangeProgress(ctx, o.Store, func(p *plan.Progress) { p.Registry = cmp.Or(p.Registry, &stored.Registry) })
		if err != nil {
			return err
		}
	}
	saveSpec := func() error {
		return o.store(ctx, stored, func(s *plan.Spec) {
			c.Spec.Leaving, c.Spec.Undrained = s.Leaving, s.Undrained
			*s = c.Spec
		})
	}
	for _, addon := range stored.Addons {
		if !c.Spec.Has(addon) {
			o.Say("deleting the add-on " + string(addon))
		}
	}
	if stored.ID != "" && !slices.Equal(stored.Addons, c.Spec.Addons) {
		o.Say(undoesEdits)
	}
	if c.Spec.Adopted {
		return o.adopt(ctx, saveSpec)
	}
	// The spec comes last. A node's turn would wait for its API server, and that for the other nodes' reports.
	if err := o.configure(ctx, false); err != nil {
		return err
	}
	if err := saveSpec(); err != nil {
		return err
	}
	if !c.Spec.Has(plan.Flannel) {
		o.Say("without flannel, nodes are NotReady until you install a network add-on")
	}
	return o.restoreAndSettle(ctx)
}

// restoreAndSettle is settle, and asks once for the add-ons that turn out to be deleted. A report from
// before the command would not have one that was deleted seconds ago.
func (o Operator) restoreAndSettle(ctx context.Context) error {
	c, err := o.await(ctx, everyMember, func(c plan.Cluster) bool { return c.Done() || c.NeedsRestore() })
	if err != nil {
		return err
	}
	for _, warning := range c.Warnings() {
		o.Say("warning: " + warning)
	}
	if c.Done() {
		o.sayReady(c)
		return nil
	}
	o.Say(fmt.Sprint("installing what was deleted: ", c.MissingAddons()))
	o.Say(undoesEdits)
	restores := max(c.Spec.Restores, c.Progress.Restores) + 1 // a stored spec may lack the count
	if err := o.store(ctx, c.Spec, func(s *plan.Spec) { s.Restores = restores }); err != nil {
		return err
	}
	return o.settle(ctx, plan.Cluster.Done)
}

// labelAll notes its intention first. Otherwise the labels of an interrupted run would pass for the operator's choice.
func (o Operator) labelAll(ctx context.Context, members []plan.Member) error {
	if err := record.ChangeProgress(ctx, o.Store, func(p *plan.Progress) { p.Labelling = true }); err != nil {
		return err
	}
	for _, m := range members {
		if err := o.label(ctx, m.Name, m.Role); err != nil {
			return err
		}
		o.Say(fmt.Sprintf("labelled %s %s=%s", m.Name, plan.Label, m.Role))
	}
	return record.ChangeProgress(ctx, o.Store, func(p *plan.Progress) { p.Labelling = false })
}

// adopt stores the spec first, because the config that says what the cluster is goes with the rollout.
func (o Operator) adopt(ctx context.Context, saveSpec func() error) error {
	if err := saveSpec(); err != nil {
		return err
	}
	if err := o.configure(ctx, true); err != nil {
		return err
	}
	if err := o.restoreAndSettle(ctx); err != nil {
		return err
	}
	c, err := o.read(ctx)
	if err != nil {
		return err
	}
	for _, m := range c.Members {
		if m.Configured == (plan.Version{}) {
			return fmt.Errorf("%s is down and not adopted yet; run the command again when it is back", m.Name)
		}
	}
	return o.configure(ctx, false)
}

// firstSpec returns the defaults of a new cluster, or what is known of one that kubernetes.bu has made.
func (o Operator) firstSpec(ctx context.Context) (plan.Spec, error) {
	s := plan.Spec{ID: rand.Text()}
	cas, err := record.Secret(ctx, o.Store, record.CASecret)
	if err != nil {
		return s, err
	}
	_, config, err := o.config(ctx)
	if err != nil {
		return s, err
	}
	version, notScripted := manifest.ScriptedVersion(config)
	switch {
	case cas.Value == nil && notScripted == nil:
		return s, fmt.Errorf("the group %s has not created its cluster yet; wait for it, or run 'nodectl group delete %[1]s'", plan.Label)
	case cas.Value == nil:
		s.PodNetwork, s.ServiceNetwork, s.Addons = netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("10.96.0.0/12"), plan.AllAddons()
		return s, nil
	case notScripted != nil:
		return s, fmt.Errorf("the secret %s exists, but the config of the group %s cannot be adopted: %w", record.CASecret, plan.Label, notScripted)
	}
	o.Say("adopting the cluster that kubernetes.bu has made")
	s.Adopted, s.Version = true, version
	return s, nil
}

// apply puts the options into the cluster's spec, and pins the programs.
func apply(ctx context.Context, c *plan.Cluster, o Options, exists bool) error {
	s := &c.Spec
	before := *s
	s.Mirror = *cmp.Or(o.Mirror, &s.Mirror)
	s.Registry = *cmp.Or(o.Registry, &s.Registry)
	if o.Addons != nil {
		names := slices.Compact(slices.Sorted(slices.Values(*o.Addons)))
		s.Addons = lists.Map(names, func(name string) plan.Addon { return plan.Addon(name) })
	}
	s.PodNetwork, s.ServiceNetwork = cmp.Or(o.PodNetwork.Masked(), s.PodNetwork), cmp.Or(o.ServiceNetwork.Masked(), s.ServiceNetwork)
	mirror := download.Mirror(s.Mirror)
	if err := checkSources(*s); err != nil {
		return err
	}
	begun := exists && slices.ContainsFunc(c.Members, func(m plan.Member) bool { return m.Joined != "" || m.Begun })
	isFixed := s.Adopted || begun || c.Progress.Created
	// An operator who has deleted Flannel has another network.
	flannelChanges := s.Has(plan.Flannel) != before.Has(plan.Flannel) && !slices.Contains(c.MissingAddons(), plan.Flannel)
	otherNetwork := s.PodNetwork != before.PodNetwork || s.ServiceNetwork != before.ServiceNetwork
	if isFixed && otherNetwork {
		return errors.New("the networks of a cluster cannot be changed")
	}
	if isFixed && flannelChanges {
		return errors.New("flannel cannot be added to a cluster, nor left out until you have deleted its DaemonSet")
	}

	wanted := cmp.Or(o.Version, s.Version.String())
	if wanted == "" && s.Adopted {
		return errors.New("cannot tell the cluster's version from its config; give --version")
	}
	sameMinor := exists && "1."+fmt.Sprint(s.Version.Minor) == o.Version // the same command again must not upgrade
	if !sameMinor {
		version, err := mirror.Resolve(ctx, wanted)
		if err != nil {
			return err
		}
		s.Version = version
	}
	runs := slices.ContainsFunc(c.Members, func(m plan.Member) bool { return m.Configured != plan.Version{} })
	isSettled := runs || c.Progress.Created
	if isSettled && s.Version != before.Version {
		return fmt.Errorf("the cluster has %s; 'nodectl kubernetes upgrade' changes that", before.Version)
	}
	var err error
	s.Programs, err = pin(ctx, before, mirror, s.Version)
	return err
}

func checkSources(s plan.Spec) error {
	if s.Registry != "" && !regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9.-]*(:\d+)?(/[a-z0-9][a-z0-9._-]*)*$`).MatchString(s.Registry) {
		return errors.New("invalid registry: use HOST[:PORT][/PATH], without a scheme")
	}
	return download.Mirror(s.Mirror).Check()
}

// Bundle adds a version with all add-ons to a directory, from which nodes need no network to install it. It needs no cluster.
func Bundle(ctx context.Context, dir, arch, version, mirror, registry string) (_ plan.Version, err error) {
	s := plan.Spec{Mirror: mirror, Registry: registry, Addons: plan.AllAddons()}
	if err := checkSources(s); err != nil {
		return s.Version, err
	}
	s.Version, err = download.Mirror(mirror).Resolve(ctx, version)
	if err != nil {
		return s.Version, err
	}
	return s.Version, download.Bundle(ctx, s, arch, dir)
}

// allNodes makes every replica a control-plane node, and every watcher a worker.
func (o Operator) allNodes(ctx context.Context) (members []plan.Member, err error) {
	nodes, _, err := registry.List(ctx, o.Store)
	for _, n := range nodes {
		m := plan.Member{Name: n.Name, Address: n.Address, Role: plan.Worker, Granted: true, Replica: n.Replica}
		if n.Replica {
			m.Role = plan.ControlPlane
		}
		members = append(members, m)
	}
	return members, err
}

// config returns that of the group, or nil.
func (o Operator) config(ctx context.Context) (*catalog.Catalog, []byte, error) {
	groups, err := o.openGroups(ctx)
	if err != nil {
		return nil, nil, err
	}
	text, err := groups.Document(ctx, plan.Label, groups.InEffect(plan.Label))
	return groups, text, err
}

// configure gives the nodes the agent, the kubelet's unit and the updater's hooks.
func (o Operator) configure(ctx context.Context, keepPrograms bool) error {
	groups, current, err := o.config(ctx)
	if err != nil {
		return err
	}
	text, err := manifest.Group(current, keepPrograms)
	if err != nil {
		return err
	}
	text, err = catalog.Bundle(plan.Label, provision.Document{Name: plan.Label + ".bu", Text: text}, o.Applets, o.Problems)
	if err != nil {
		return err
	}
	d := groups.Draft(plan.Label, text)
	d.Selector, err = rollout.ParseSelector(plan.Label)
	if err != nil {
		return err
	}
	d.Timeout = 20 * time.Minute // the turn of a node that is added later includes its join
	return o.rollOut(ctx, groups, d)
}
