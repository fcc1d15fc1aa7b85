//go:build full

package application

import (
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// This file has what holds after each step of an estate. It asks as a visitor and as the owner.

func (w *estate) check() error {
	for _, t := range w.tenants {
		if err := eventually("wrong response", func() error { return w.checkTenant(t) }); err != nil {
			return err
		}
	}
	if err := eventually("wrong nodes", w.checkMembers); err != nil {
		return err
	}
	return eventually("wrong status", w.checkStatuses)
}

// checkTenant returns a violation for what no waiting can excuse.
func (w *estate) checkTenant(t *tenant) error {
	for _, n := range w.members {
		if n == t.node && !t.isStopped {
			continue
		}
		if _, err := readLedger(w.visitor, t.url(n)); err == nil {
			return sequence.Violated("runs unasked", fmt.Sprintf("%s responds on %s", t.name, n.Name))
		}
	}
	if t.isStopped {
		return nil
	}
	page, err := readLedger(w.visitor, t.url(t.node))
	if err != nil {
		return err
	}
	if lost := page.lacks(t.records()); len(lost) > 0 {
		return sequence.Violated("lost records", fmt.Sprintf("%s on %s lacks %v", t.name, t.node.Name, lost))
	}
	if page.version != t.version || page.secret != w.secret {
		return fmt.Errorf("%s has the version %q and the secret %q, and not %q and %q", t.name, page.version, page.secret, t.version, w.secret)
	}
	return nil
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
			isRight = slices.Contains(row, "healthy")
		}
		if !isRight {
			return fmt.Errorf("the row of %s is wrong in:\n%s", n.Address, table)
		}
	}
	return nil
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

func (w *estate) checkStatuses() error {
	for _, t := range w.tenants {
		output, err := w.commandIn(w.Dir, "appctl", "status", "-p", t.name).CombinedOutput()
		isRight := err == nil && strings.Contains(string(output), t.name+": running")
		if t.isStopped {
			isRight = strings.Contains(string(output), t.name+": stopped")
		}
		if !isRight {
			return fmt.Errorf("is %s stopped? %v, but its status is (%v):\n%s", t.name, t.isStopped, err, output)
		}
	}
	return nil
}

// checkNothingStartsEmpty holds until the owner has given the data of these applications up by name.
func (w *estate) checkNothingStartsEmpty(unsaved []*tenant, successor *lab.Node) error {
	for _, t := range unsaved {
		if _, err := readLedger(w.visitor, t.url(successor)); err == nil {
			return sequence.Violated("started empty", fmt.Sprintf("%s has no backup, and responds on %s", t.name, successor.Name))
		}
	}
	return nil
}
