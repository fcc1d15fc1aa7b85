//go:build full

package application

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// This file has what holds after each step of an estate. It asks as a visitor and as the owner.

// afterCommand is how long an application may take to respond after a command has said that it runs.
const afterCommand = 30 * time.Second

func (w *estate) check() error {
	for _, t := range w.all() {
		w.awaitTenant(t, "wrong response")
	}
	tenants := slices.DeleteFunc(w.all(), func(t *tenant) bool { return t.isSpoilt })
	statuses := make([]error, len(tenants))
	var commands sync.WaitGroup // each mostly waits
	for i, t := range tenants {
		commands.Go(func() { statuses[i] = eventually("wrong status", func() error { return w.checkStatus(t) }) })
	}
	err := eventually("wrong nodes", w.checkMembers)
	commands.Wait()
	for i, t := range tenants {
		w.spoil(t, statuses[i])
	}
	return err
}

// spoil notes a violation after which the model does not describe a tenant, unless that is nil.
func (w *estate) spoil(t *tenant, violation error) {
	if violation != nil {
		w.note(t, violation)
		t.isSpoilt = true
	}
}

// note is for a violation that leaves the model as it is.
func (w *estate) note(t *tenant, violation error) {
	if t.isSpoilt {
		return
	}
	violation = fmt.Errorf("%s, in the step %q: %w", t.name, w.step, violation)
	w.T.Logf("violation: %v", violation)
	w.violations = append(w.violations, violation)
}

// awaitTenant takes the kind of the violation if the tenant does not run as it should.
func (w *estate) awaitTenant(t *tenant, kind string) {
	if !t.isSpoilt {
		w.spoil(t, eventuallyWithin(afterCommand, kind, func() error { return w.checkTenant(t) }))
	}
}

// checkTenant returns a violation for what no waiting can excuse.
func (w *estate) checkTenant(t *tenant) error {
	for _, n := range w.members {
		if n == t.node && !t.isStopped {
			continue
		}
		if _, err := readLedger(w.visitor, t.url(n, 0)); err == nil {
			return sequence.Violated("runs unasked", "it responds on "+n.Name)
		}
	}
	if t.isStopped {
		return nil
	}
	pages, err := w.visit(t)
	if violation := checkData(t, pages); violation != nil {
		return violation
	}
	if err != nil {
		return err
	}
	for service, page := range pages {
		hasVersion := t.version == "" || page.version == t.version
		if !hasVersion || page.secret != w.secret {
			return fmt.Errorf("%s has the version %q and the secret %q, and not %q and %q", service, page.version, page.secret, t.version, w.secret)
		}
	}
	return nil
}

// visit returns the pages of the services that respond, and an error for the others.
func (w *estate) visit(t *tenant) (map[string]ledgerPage, error) {
	pages := map[string]ledgerPage{}
	var failures []error
	for i, service := range t.services() {
		page, err := readLedger(w.visitor, t.url(t.node, i))
		if err != nil {
			failures = append(failures, err)
			continue
		}
		pages[service] = page
	}
	return pages, errors.Join(failures...)
}

// checkData holds at all times for the services that respond: they have the data of one backup, and that is the last whole one.
func checkData(t *tenant, pages map[string]ledgerPage) error {
	for service, page := range pages {
		required := t.marks
		if service == t.services()[0] {
			required = slices.Concat(required, t.records())
		}
		lost := page.lacks(required)
		switch {
		case t.isOwed:
			return sequence.Violated("started empty", service+" has no backup, and responds")
		case len(lost) > 0 && len(page.records) == 0:
			return sequence.Violated("runs empty", fmt.Sprintf("%s lacks %v", service, lost))
		case len(lost) > 0:
			return sequence.Violated("lost records", fmt.Sprintf("%s lacks %v", service, lost))
		}
	}
	for service, page := range pages {
		marks := slices.DeleteFunc(slices.Clone(page.records), func(record string) bool { return !strings.HasPrefix(record, "m") })
		for other, theirs := range pages {
			if extra := theirs.lacks(marks); len(extra) > 0 {
				return sequence.Violated("mixed backups", fmt.Sprintf("%s has %v, which %s lacks", service, extra, other))
			}
		}
	}
	return nil
}

// checkFilesInNoMount holds until the owner gives those files up by name.
func (w *estate) checkFilesInNoMount(t *tenant, nodes ...*lab.Node) {
	for _, n := range nodes {
		// A file that goes away during the search makes it fail.
		if found, _ := n.Try("find /var/lib -name records -type f -exec grep -H in-no-mount {} +"); strings.Contains(found, "records:in-no-mount") {
			return
		}
	}
	w.spoil(t, sequence.Violated("deleted files", "no server has what it has written to its container"))
}

// checkMembers also proves that the context works.
func (w *estate) checkMembers() error {
	table, err := w.nodectl("nodes")
	if err != nil {
		return fmt.Errorf("%w: %s", err, table)
	}
	for _, n := range w.Nodes {
		row := rowOf(table, n)
		isRight := row == nil
		if slices.Contains(w.members, n) {
			isRight = slices.Contains(row, "healthy") || w.hasForked && len(row) > 0 && isOnlyReplaced(table, row[0])
		}
		if !isRight {
			return fmt.Errorf("the row of %s is wrong in:\n%s", n.Address, table)
		}
	}
	return nil
}

// isOnlyReplaced reports whether a node's only problem is that another cluster has taken the place of its own. That lasts
// for a week after a recovery is given up.
func isOnlyReplaced(table, node string) bool {
	return strings.Count(table, "\n"+node+": ") == 1 && strings.Contains(table, "\n"+node+": replaced: ")
}

// rowOf returns the words of the line that has a node's address in its second column.
func rowOf(table string, n *lab.Node) []string {
	for line := range strings.Lines(table) {
		if row := strings.Fields(line); len(row) > 1 && row[1] == n.Address {
			return row
		}
	}
	return nil
}

func (w *estate) checkStatus(t *tenant) error {
	output, err := w.commandIn(w.Dir, "appctl", "status", "-p", t.name).CombinedOutput()
	isRight := err == nil && strings.Contains(string(output), t.name+": running")
	if t.isStopped {
		isRight = strings.Contains(string(output), t.name+": stopped")
	}
	if !isRight {
		return fmt.Errorf("is it stopped? %v, but its status is (%v):\n%s", t.isStopped, err, output)
	}
	return nil
}
