//go:build !client

package autoupdate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/redact"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// An application is what the controller remembers of a group.
type application struct {
	definitions
	// looks end with the term, because another coordinator counts that time itself.
	looks   map[string]look
	failure error // of the last check
}

// definitions are what the warnings and the schedule need of a group's documents.
type definitions struct {
	inputs   inputs
	services []project.Service // of the stable revision; nil if none follows its tag
	failed   []string          // the services whose automatic update has halted, of which the rollout warns
	// unconfined warns that a copy is not confined. It is among these warnings because not every role can read definitions.
	unconfined string
}

// inputs change whenever the definitions may. They are zero for a config for nodes.
type inputs struct {
	stable, inEffect, halted int // the numbers of revisions
	digest                   string
	groups                   int // that are in effect; a copy whose origin is removed needs no confinement
}

// inputsOf has each group with a stable revision.
func inputsOf(m *records.Cache) map[string]inputs {
	groups := 0
	for name := range m.Groups {
		if m.InEffect(name).Digest != "" {
			groups++
		}
	}
	all := map[string]inputs{}
	for name, r := range m.Rollouts {
		f := inputs{stable: r.Stable.Number, inEffect: m.InEffect(name).Number, digest: r.Stable.Digest, groups: groups}
		if r.Halted() {
			f.halted = r.Target.Number
		}
		if len(r.Stable.Services)+len(m.InEffect(name).Services) == 0 {
			f = inputs{}
		}
		if r.Stable.Digest != "" {
			all[name] = f
		}
	}
	return all
}

// readChanged leaves out a project that it cannot read. Its nodes report one that is damaged.
func readChanged(ctx context.Context, store clientv3.KV, m *records.Cache, known map[string]application) map[string]definitions {
	changed := map[string]definitions{}
	for name, now := range inputsOf(m) {
		if known[name].inputs == now {
			continue
		}
		if d, isRead := readDefinitions(ctx, catalog.New(m, store), name); isRead {
			d.inputs = now
			changed[name] = d
		}
	}
	return changed
}

func readDefinitions(ctx context.Context, c *catalog.Catalog, name string) (d definitions, isRead bool) {
	r := c.Rollouts[name]
	stable := c.ServicesAt(ctx, name, r.Stable)
	if slices.ContainsFunc(stable, followsTag) {
		for _, s := range stable {
			s.Files = nil
			d.services = append(d.services, s)
		}
	}
	if cause := c.CauseOf(ctx, name, r.Target); r.Halted() && cause.Verb == string(plan.AutoUpdate) {
		d.failed = cause.Services
	}
	d.unconfined = c.WhyUnconfined(ctx, name, c.ServicesAt(ctx, name, c.InEffect(name)))
	isDamaged := len(stable) == 0 && len(r.Stable.Services) > 0
	return d, c.Err() == nil && !isDamaged
}

// warnings returns the group's warnings by topic.
func (a application) warnings(checks map[string]catalog.TagCheck) map[string]string {
	warnings := map[string]string{}
	if a.failure != nil {
		warnings["images"] = strings.ToValidUTF8(fmt.Sprintf("cannot check its tags: %.300s", redact.URLs(a.failure.Error())), "\ufffd") // as the store returns it
	}
	if a.unconfined != "" {
		warnings[catalog.ConfinementTopic] = a.unconfined
	}
	for _, s := range a.services {
		check := checks[s.Name]
		isReported := check.Report == notTriedAgain && slices.Contains(a.failed, s.Name)
		if check.Report != "" && check.Digest == s.ImageDigest() && followsTag(s) && !isReported {
			warnings["image "+s.Name] = check.Report
		}
	}
	return warnings
}
