//go:build !client

package simulation

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/permit"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has what people do to a fleet, and the registry that they do it through.

const (
	soak         = time.Minute
	trialTimeout = 40 * time.Second
	image        = "registry.test/site:1"
)

func (f *fleet) options() map[string]string {
	options := map[string]string{"batch": f.batch}
	if f.canaries > 0 {
		options["canary"], options["soak"] = strconv.Itoa(f.canaries), soak.String()
	}
	return options
}

// withOptions leaves the canaries out of a group's first revision, to save time.
func (f *fleet) withOptions(d catalog.Draft) (_ catalog.Draft, err error) {
	d.Timeout, d.Settle = trialTimeout, 2*time.Second
	d.Strategy = rollout.Strategy{Parallel: 1}
	d.Strategy.Batch, err = project.ParseAmount(f.batch)
	if d.Number > 1 && f.canaries > 0 && d.Group == site {
		d.Strategy.Canary, d.Strategy.Soak = project.Amount{Number: f.canaries}, soak
	}
	return d, err
}

func pinned(digest string) project.Image {
	return project.Image{Name: image, Pinned: image + "@sha256:" + digest}
}

func (f *fleet) moveTag() { f.edit(func() { f.tag = f.name("image", content{}).id }) }

func (f *fleet) lookUp(context.Context, project.Service) (l project.Lookup, _ error) {
	f.edit(func() { l = project.Lookup{Image: pinned(f.tag), Content: f.tag} })
	return l, nil
}

// deploy stores a revision of an application, and does not wait for it.
func (f *fleet) deploy(group string, c content, isTransaction bool) error {
	s := project.Service{Name: group}
	f.edit(func() { c, s.Images = f.name(group, c), []project.Image{pinned(f.tag)} })
	s.Definition = project.Definition{"image": fmt.Appendf(nil, "%q", s.Images[0].Pinned), "hostname": fmt.Appendf(nil, "%q", c.id)}
	if group == site {
		s.AutoUpdate = "* * * * *"
	} else {
		s.Data = []string{"volume data"}
	}
	ctx, cancel := context.WithTimeout(f.ctx, 10*time.Second)
	defer cancel()
	groups, err := catalog.Open(ctx, f.operator.Client, nil)
	if err != nil {
		return err
	}
	entry, err := groups.AddService(ctx, group, s, project.Placement{Name: group})
	if err != nil {
		return err
	}
	f.edit(func() { f.contents[entry.DefinitionID] = c })
	d, err := f.withOptions(groups.Draft(group, project.Manifest{Compose: project.Format, Services: []project.Entry{entry}}.Encode()))
	if err != nil {
		return err
	}
	if d.Selector, err = rollout.ParseSelector(group + "=yes"); err != nil {
		return err
	}
	if isTransaction {
		d.Transaction = project.Transaction{Node: f.nodes[f.instances[group][0]].Name, Revision: d.Number, Timeout: trialTimeout}
	}
	_, _, err = catalog.Writer{Store: f.operator.Client}.Set(ctx, groups, d, "ann")
	return err
}

func (f *fleet) order(r upgrades.Request) error {
	f.note("order: " + string(r.Verb))
	r.Terms.Timeout = 5 * time.Minute
	_, err := upgrades.Submit(f.ctx, f.operator.Client, r, upgrades.Caller{Name: "ann", IsOperator: true}, func(upgrades.Orders) error { return nil })
	return err
}

func (f *fleet) handOver(c content) error {
	var version string
	f.edit(func() {
		c = f.name("release", c)
		version = strconv.Itoa(f.serial)
		f.contents[version] = c
	})
	digest := fmt.Sprintf("%064s", version)
	release := upgrades.Image{Version: version, Platform: platform, RootHash: digest, Root: []byte(version), Bundles: []upgrades.Bundle{{Digest: digest, Size: 6}}}
	return f.order(upgrades.Request{Verb: upgrades.HandOver, Images: []upgrades.Image{release}, Options: f.options()})
}

// reboot is `nodectl reboot`, which waits for as long as it takes. It is called with the lock.
func (n *node) reboot() {
	if n.boot == nil || n.isWanted {
		return
	}
	n.note("is to be rebooted")
	n.isWanted = true
	b := n.boot
	n.f.tasks.Go(func() {
		defer n.f.edit(func() { n.isWanted = false })
		for ; b.ctx.Err() == nil; clock.Sleep(b.ctx, 5*time.Second) {
			if b.asker.Ask(b.ctx, permit.Reboot, false) != nil {
				continue
			}
			n.step(b.ctx, 0, func() { n.drain(drainer.Restart, true) })
			isPermitted := clock.Sleep(b.ctx, drainTime) && b.asker.Ask(b.ctx, permit.Reboot, false) == nil
			n.step(b.ctx, 0, func() {
				if isPermitted {
					n.f.hasLostCanary = n.f.hasLostCanary || n.isCanaryOfRelease()
					n.shutDown("an operator", false)
				} else {
					n.drain(drainer.Restart, false)
				}
			})
		}
	})
}

func (n *node) isCanaryOfRelease() bool {
	key := upgrades.Courses.At(upgrades.Release)
	course, _ := key.Decode(n.f.store.Get(string(key)).GetValue())
	return course.Batch.HasCanary(n.Name) && !n.isActive
}
