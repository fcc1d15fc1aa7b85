//go:build !client

package discovery

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/registrar"
)

// maxReported keeps a node's status small; every replica holds it, and every list reads it.
const maxReported = 10

// failures returns the services, templates and containers that do not work, by topic.
func (d *daemon) failures() problems {
	all := problems{}
	for _, v := range slices.DeleteFunc(d.registrar.Failing(), d.isUnusedPort) {
		topic := "service " + v.Name
		if v.ID != v.Name {
			topic += " (" + v.ID + ")"
		}
		all[topic] = errors.New(v.Problem)
	}
	for path, r := range d.renderings.all() {
		if r.err != nil {
			all["template "+templateName(path)] = r.err
		}
	}
	for _, s := range d.locks.States() {
		if s.Problem != nil {
			all["lock "+s.Lock.Name] = s.Problem
		}
	}
	for container, text := range d.board.part("containers") {
		all[container] = errors.New(text)
	}
	if topics := slices.Sorted(maps.Keys(all)); len(topics) > maxReported {
		for _, topic := range topics[maxReported:] {
			delete(all, topic)
		}
		all["further services and templates"] = fmt.Errorf("%d more fail; see 'nodectl services --local' on the node", len(topics)-maxReported)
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
