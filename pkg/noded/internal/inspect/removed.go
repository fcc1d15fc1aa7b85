package inspect

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/servicelog"
	"github.com/corebox-os/corebox/pkg/box/httpprobe"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file adds the logs of the containers that deploys have removed to the logs of a project.

// shown says what a response has of the containers that exist.
type shown struct {
	ids   map[string]bool // of the containers with an entry; a log is stored BEFORE its container is removed
	lines map[string]int  // by service, the most entries that one of its containers has
}

// removedEntries includes a service that has left the node only on request, or if its deploy has just failed.
// After a removal, another application may have taken the project's name.
func (m *merger) removedEntries(present shown) (entries []entry) {
	l := projectdir.Local{Root: string(m.Root), Group: m.query.Project}
	if !slices.Contains(projectdir.Locals(l.Root), l) {
		return nil
	}
	assignment, _ := l.Assignment() // the node's health has what cannot be read
	stored := map[string][]servicelog.Removed{}
	for _, service := range servicelog.Services(l) {
		stored[service] = slices.DeleteFunc(servicelog.Load(l, service), func(c servicelog.Removed) bool { return present.ids[c.ID] })
	}
	lastChange := lastChangeOf(stored)
	for _, service := range slices.Sorted(maps.Keys(stored)) {
		if !m.isNamed(service) {
			continue
		}
		earlier, failed := splitFailure(stored[service], lastChange)
		ofFailure := m.newestOf(service, failed, m.query.lines)
		entries = append(entries, ofFailure...)
		isAssigned := slices.ContainsFunc(assignment.Services, func(s project.Assigned) bool { return s.Name == service })
		if isAssigned || len(m.query.Services) > 0 {
			entries = append(entries, m.newestOf(service, earlier, m.query.lines-present.lines[service]-len(ofFailure))...)
		}
	}
	if len(entries) == 0 {
		return nil
	}
	redactor := m.Root.SecretRedactor() // a value may have become a secret since
	for i, e := range entries {
		entries[i].Message = servicelog.Truncate(redactor.Replace(e.Message))
	}
	return entries
}

// lastChangeOf returns when the last container was removed for another reason than a failure.
func lastChangeOf(stored map[string][]servicelog.Removed) (last time.Time) {
	for _, containers := range stored {
		for _, c := range containers {
			if !c.IsReverted && c.Stored.After(last) {
				last = c.Stored
			}
		}
	}
	return last
}

// splitFailure tells the containers that were reverted since the last change from the others.
// The container that serves instead must not crowd out their lines.
func splitFailure(all []servicelog.Removed, lastChange time.Time) (earlier, failed []servicelog.Removed) {
	for _, c := range all {
		if c.IsReverted && !c.Stored.Before(lastChange) {
			failed = append(failed, c)
		} else {
			earlier = append(earlier, c)
		}
	}
	return earlier, failed
}

// newestOf has no limit if the query asks for as many lines as it can. Otherwise a long log would hide the first container for good.
func (m *merger) newestOf(service string, containers []servicelog.Removed, limit int) []entry {
	var entries []entry
	for _, c := range containers {
		source := service + "-" + c.Number + " (removed)"
		if c.IsReverted {
			source = service + "-" + c.Number + " (reverted)"
		}
		for _, line := range c.Lines {
			e := parseContainerLine(source, strings.TrimSuffix(line, "\n"))
			if !e.Time.Before(m.query.Since) {
				entries = append(entries, e)
			}
		}
	}
	sortByTime(entries)
	if m.query.lines >= maxLines {
		limit = len(entries)
	}
	excerpt := httpprobe.Excerpt[entry]{Limit: max(0, limit), Text: func(e entry) string { return e.Message }}
	for _, e := range entries {
		excerpt.Add(e)
	}
	return excerpt.Lines()
}

func sortByTime(entries []entry) {
	slices.SortStableFunc(entries, func(a, b entry) int { return a.Time.Compare(b.Time) })
}
