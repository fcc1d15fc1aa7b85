//go:build !client

package provision

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/model/sops"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// PreviewGroup plans a group's config as its turn would, and changes nothing.
func (n *Node) PreviewGroup(ctx context.Context, d GroupDocument) (p plan.Preview, err error) {
	layers, err := n.layers()
	if err != nil {
		return p, err
	}
	before := n.survey(system{n.tree()}, layers, d.Group)
	before.Layer.Group = d.Group
	var report document.Report
	c := new(config.Config)
	if d.Digest != "" {
		c = n.loadWithoutDownloads(ctx, d, before.Layer.Record, &report)
	}
	if report.Failed() { // a download may work in the node's turn
		return p, refusal(&report)
	}
	s, changes, err := n.stackGroups([]GroupDocument{d}, []*config.Config{c})
	if err == nil {
		err = n.checkAccess(changes)
	}
	var sw *unitSwitch
	if err == nil {
		sw, err = n.planGroupSwitch(changes)
	}
	if err == nil {
		briefly, cancel := context.WithTimeout(ctx, 2*time.Second) // the node may just have got the label for a secret
		defer cancel()
		comesWithConfig := func(need secretNeed) bool { return strings.HasPrefix(need.secret, sops.SecretPrefix) }
		err = n.awaitSecrets(briefly, slices.DeleteFunc(n.secretNeeds(changes), comesWithConfig))
	}
	if err != nil {
		return plan.Preview{Refusal: err.Error()}, nil
	}
	p.TakenOver, p.GivenBack = s.takenOver, s.givenBack
	p.Deferred = sw.steps.Deferred
	p.AddReads(sw.changes, sw.Before, before.Layer.Record.Written == nil)
	after := n.survey(&s.Overlay, s.layers(), d.Group)
	after.Layer.Group = d.Group
	staying := after.Compare().Drift
	p.Repaired = slices.DeleteFunc(before.Compare().Drift, func(drift plan.Drift) bool { return d.Digest == "" || slices.Contains(staying, drift) })
	now, err := n.loginsAfter(nil, layers)
	if err != nil {
		return p, err
	}
	next, err := n.loginsAfter(changes, s.layers())
	p.AddLogins(now, next, before.Layer, after.Layer)
	return p, err
}

// PreviewLosses plans the configs of several groups as ONE change, because each may seem harmless alone. It changes nothing.
func (n *Node) PreviewLosses(ctx context.Context, documents []GroupDocument) (lost plan.Losses, err error) {
	layers, err := n.layers()
	if err != nil {
		return lost, err
	}
	var report document.Report
	var configs []*config.Config
	for _, d := range documents {
		c := new(config.Config)
		if d.Digest != "" {
			c = n.loadWithoutDownloads(ctx, d, n.survey(system{n.tree()}, layers, d.Group).Layer.Record, &report)
		}
		configs = append(configs, c)
	}
	if report.Failed() {
		return lost, refusal(&report)
	}
	s, changes, err := n.stackGroups(documents, configs)
	if err != nil {
		return lost, err
	}
	now, err := n.loginsAfter(nil, layers)
	if err != nil {
		return lost, err
	}
	next, err := n.loginsAfter(changes, s.layers())
	if err != nil {
		return lost, err
	}
	lost, err = n.lostAccess(changes)
	lost.Logins = plan.LostLogins(now, next)
	return lost, err
}

// loadWithoutDownloads takes a remote file that the group has written for unchanged. All its nodes would download it at once.
func (n *Node) loadWithoutDownloads(ctx context.Context, d GroupDocument, written plan.Record, report *document.Report) *config.Config {
	c := config.Load(d.Group, d.Text, config.Options{
		Cards: n.cards, OnlyConfigs: true,
		Fetch:   func(r config.Request) ([]byte, error) { return n.Host.Fetch(ctx, r) },
		Address: func(public bool) (string, error) { return n.address(ctx, public) },
	}, report)
	for _, f := range c.Storage.Files {
		name, _ := plan.Resolve(n.tree(), f.Path) // the plan reports an invalid path
		if remoteURL(f) == "" || written.Written[name] == "" || report.Failed() {
			continue
		}
		if e, _ := n.tree().Lookup(name); e.Kind == change.File {
			c.Contents[f.Path], c.Appended[f.Path] = e.Data, nil
		}
	}
	return c
}
