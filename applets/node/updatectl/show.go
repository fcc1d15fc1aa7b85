package updatectl

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/applets/internal/columns"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/update/agent"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// emit prints the value under -o json, and the text otherwise.
func emit[T control.Status | []control.Event | agent.Semaphore | []agent.ExtensionStatus](s *session, value T, text string) error {
	if s.json {
		return json.NewEncoder(s.Out).Encode(value)
	}
	_, err := s.Out.WriteString(text)
	return err
}

func (s *session) showStatus(status control.Status) error {
	var text strings.Builder
	row := func(label, value string) {
		if value != "" {
			fmt.Fprintf(&text, "%-11s %s\n", label, value)
		}
	}
	setting := func(key, value string) string {
		if slices.Contains(status.Overrides, key) {
			return value + " (set by updatectl)"
		}
		return value
	}
	row("state", headline(status))
	if status.State == control.Trial {
		row("falls back", moment(status.Until))
	} else {
		row("until", moment(status.Until))
	}
	row("error", status.Error)
	if s.embedded {
		row("daemon", "not running: nothing happens by itself")
	}
	row("running", describeSlot(status.Running))
	row("other slot", describeSlot(status.Other))
	if status.NextBoot != status.Running.Version {
		row("next boot", status.NextBoot)
	}
	row("available", status.Available)
	label := "changes"
	for _, line := range describeChanges(status) {
		row(label, line)
		label = ""
	}
	if u := status.Update; u != nil && u.Total > 0 {
		row("download", describeDownload(u))
	}
	for _, version := range slices.Sorted(maps.Keys(status.Rejected)) {
		row("rejected", version+": "+status.Rejected[version])
	}
	row("platform", status.Platform)
	row("channel", setting("CHANNEL", status.Channel))
	row("pin", setting("PIN", status.Pin))
	row("strategy", status.Strategy)
	row("last check", moment(status.LastCheck))
	row("next check", moment(status.NextCheck))
	return emit(s, status, text.String())
}

// maxChanges is how many changed components the status lists as text.
const maxChanges = 12

func describeChanges(s control.Status) []string {
	if s.Changes == nil {
		return nil
	}
	version := cmp.Or(s.Available, s.Running.Version)
	lines := []string{fmt.Sprintf("%s from %s to %s", s.Changes.Summary(), s.Changes.Since, version)}
	all := slices.Concat(s.Changes.Packages, s.Changes.Modules)
	for _, change := range all[:min(len(all), maxChanges)] {
		lines = append(lines, change.String())
	}
	if len(all) > maxChanges {
		lines = append(lines, fmt.Sprintf("and %d more, which -o json lists", len(all)-maxChanges))
	}
	return lines
}

func headline(s control.Status) string {
	switch {
	case s.State == control.Rebooting && s.Reason != "":
		return s.Reason
	case s.Manual:
		return "manual: " + s.Reason
	case s.Reason != "":
		return fmt.Sprintf("%s: %s", s.State, s.Reason)
	case s.Update != nil:
		return fmt.Sprintf("%s (%s)", s.State, s.Update.Version)
	}
	return string(s.State)
}

func describeSlot(s control.Slot) string {
	if s.Version == "" {
		return fmt.Sprintf("%s (slot %s)", s.Status, s.Name)
	}
	return fmt.Sprintf("%s (slot %s, %s)", s.Version, s.Name, s.Status)
}

const stamp = "2006-01-02 15:04:05 MST"

func moment(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	if left := time.Until(t).Round(time.Second); left > 0 {
		return fmt.Sprintf("%s (in %v)", t.Local().Format(stamp), left)
	}
	return t.Local().Format(stamp)
}

func (s *session) history() error {
	events, err := s.client.History(s.ctx)
	if err != nil {
		return err
	}
	rows := lists.Map(events, func(e control.Event) []string {
		return []string{e.Time.Local().Format(stamp), e.Version, string(e.Kind), e.Detail}
	})
	if len(rows) > 0 {
		rows = slices.Insert(rows, 0, []string{"TIME", "VERSION", "EVENT", "DETAIL"})
	}
	return emit(s, events, table(rows))
}

// table returns rows as text that fits a terminal.
func table(rows [][]string, optional ...string) string {
	var text strings.Builder
	for _, line := range columns.Fit(rows, optional...) {
		text.WriteString(line + "\n")
	}
	return text.String()
}

// showLock quotes all text, which any client of the store may have written.
func (s *session) showLock(lock agent.Semaphore) error {
	var text strings.Builder
	if len(lock.Holders) == 0 {
		text.WriteString("nobody holds the reboot lock\n")
	}
	for _, h := range lock.Holders {
		purpose := fmt.Sprintf("rebooting into %q", h.Version)
		if h.Operator {
			purpose = "locked by an operator"
		}
		fmt.Fprintf(&text, "holder %q (ID %q, group %q): %s since %s\n", h.Name, h.ID, h.Group, purpose, moment(h.Since))
	}
	for _, group := range slices.Sorted(maps.Keys(lock.Max)) {
		fmt.Fprintf(&text, "group %q: %d at a time\n", group, lock.Max[group])
	}
	for _, h := range lock.Halts {
		fmt.Fprintf(&text, "halted %q, which failed on %q: %q\n", h.Version, h.Node, h.Reason)
	}
	return emit(s, lock, text.String())
}
