//go:build !client

package discovery

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/registrar"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// failures returns the services, templates and containers that do not work, by topic.
func (d *daemon) failures() problems {
	var found []finding.Finding
	for _, v := range slices.DeleteFunc(d.withoutTransfers(d.registrar.Failing()), d.isUnusedPort) {
		f := finding.Finding{Kind: finding.Check, Subject: finding.Subject{Name: v.Name}, Cause: v.Problem}
		if v.ID != v.Name {
			f.Name += " (" + v.ID + ")"
		}
		if v.Container.ID != "" {
			f.Container, _, _ = strings.Cut(v.ID, ":")
		}
		if labels := d.labelsOf(v.Container.ID); labels[project.GroupLabel] != "" {
			f.Application, f.Service = labels[project.GroupLabel], labels[condition.ServiceLabel]
			f.Remedy.Next = finding.Appctl("logs", f.Application, f.Service)
		}
		found = append(found, f)
	}
	for path, r := range d.renderings.all() {
		if r.err != nil {
			found = append(found, finding.FromError("template "+templateName(path), r.err))
		}
	}
	for _, s := range d.locks.States() {
		if problem := cmp.Or(s.Problem, d.whyLocksWait()); problem != nil {
			found = append(found, finding.FromError("lock "+s.Lock.Name, problem))
		}
	}
	for container, text := range d.board.part("containers") {
		found = append(found, finding.New(container, text))
	}
	all := problems{}
	for _, f := range finding.Limit(found, "services and templates", "%d more fail") {
		if f.Kind == finding.Further {
			f.Remedy = finding.Advise("see %s on the node", finding.OnNode("nodectl", "services", "--local"))
		}
		all[f.Topic()] = f
	}
	if text, fails := d.board.part("store")["store"]; fails && text != registrar.ErrNoLease.Error() { // then the node is down
		all["registration"] = errors.New(text)
	}
	return all
}

// replaceReports puts new problems in the node's status, in place of the old ones.
func (d *daemon) replaceReports(old, now problems) {
	for topic, err := range now {
		d.Report(topic, err)
	}
	for topic := range old {
		if now[topic] == nil {
			d.Report(topic, nil)
		}
	}
}

// redact takes the node's secrets out of an error that has the output of a command.
func (d *daemon) redact(text string) string { return d.Root.SecretRedactor().Replace(text) }

func (d *daemon) redacted(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(d.redact(err.Error()))
}
