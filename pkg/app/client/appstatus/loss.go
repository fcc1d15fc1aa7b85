package appstatus

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/base/cron"
	"github.com/corebox-os/corebox/pkg/base/span"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Loss is the most that an application would lose with its nodes.
type Loss struct {
	// Seconds is the span of writes to the data that has backups: the longest gap of a schedule or, if that is more,
	// the age of a last good backup. It is 0 if no data has a backup.
	Seconds int64 `json:"seconds,omitempty"`
	// Since is the time of the oldest of the last good backups.
	Since   time.Time `json:"since,omitzero"`
	Unsaved []string  `json:"unsaved,omitempty"` // the data that would be lost whole
	Failing []string  `json:"failing,omitempty"` // the services whose last backup has failed
	// Restored is the data that has come from a backup, and has had none since.
	Restored []string `json:"restored,omitempty"`
	// WhyDaily says why backups are daily, although the cluster's are hourly.
	WhyDaily []string `json:"whyDaily,omitempty"`
	// IsIncomplete says that some data or backups could not be read, so the loss may be greater.
	IsIncomplete bool `json:"incomplete,omitempty"`
}

// worstLoss returns nil for an application without data. lacksNodes says that a node has not listed its data.
func (a Application) worstLoss(now time.Time, lacksNodes bool) *Loss {
	loss := Loss{IsIncomplete: lacksNodes}
	for _, s := range a.Services {
		if r := s.saved; r.WhyDaily != "" && !slices.Contains(loss.WhyDaily, r.WhyDaily) {
			loss.WhyDaily = append(loss.WhyDaily, r.WhyDaily)
		}
		if lacksNodes && s.saved.Kind == "backup" { // the record is all that is known of a node that is down
			loss.add(s.saved, now, now)
		}
	}
	for _, d := range a.Data {
		if !a.canBeLost(d) {
			continue
		}
		s, isSaved := a.saverOf(d)
		switch {
		case isSaved && !s.saved.LastGood.IsZero():
			loss.add(s.saved, a.lastWrite(d, now), now)
		case isSaved && s.isRestored:
			loss.Restored = append(loss.Restored, d.Name)
		case !slices.Contains(loss.Unsaved, d.Name):
			loss.Unsaved = append(loss.Unsaved, d.Name)
		}
	}
	hasData := loss.Seconds > 0 || len(loss.Unsaved)+len(loss.Restored) > 0 || lacksNodes && len(a.coverage) > 0
	if !hasData {
		return nil
	}
	return &loss
}

// canBeLost is false for what is not the application's, and for what outlasts its nodes.
func (a Application) canBeLost(d Data) bool {
	isAnothers := slices.ContainsFunc(a.coverage, func(c catalog.Coverage) bool { return c.IsAnothers(d.Stored) })
	return !d.Leftover && !isAnothers && d.Kind != project.Unchanged && d.Kind != project.OfSystem && d.Kind != project.OnNetwork
}

// lastWrite returns now, unless all the services that mount some data are known to have stopped.
func (a Application) lastWrite(d Data, now time.Time) (last time.Time) {
	for _, s := range a.Services {
		if !slices.Contains(d.Services, s.Name) {
			continue
		}
		for _, i := range s.Instances {
			if s.State != judge.Stopped || i.Vitals == nil || i.Running > 0 || i.Finished.IsZero() {
				return now
			}
			if i.Finished.After(last) {
				last = i.Finished
			}
		}
	}
	return cmp.Or(last, now)
}

func (l *Loss) add(r catalog.ServiceReport, lastWrite, now time.Time) {
	if r.LastGood.IsZero() {
		return
	}
	if l.Since.IsZero() || r.LastGood.Before(l.Since) {
		l.Since = r.LastGood
	}
	worst := max(longestGap(r.Schedule, now), lastWrite.Sub(r.LastGood), time.Minute)
	l.Seconds = max(l.Seconds, int64(worst.Seconds()))
	if r.Failure != "" && !slices.Contains(l.Failing, r.Service) {
		l.Failing = append(l.Failing, r.Service)
	}
}

// longestGap looks at the runs of the next week, so it sees a weekend without any.
func longestGap(schedule string, now time.Time) (longest time.Duration) {
	s, err := cron.Parse(schedule)
	if err != nil {
		return 0
	}
	first := s.Next(now)
	for at := first; !at.IsZero() && at.Sub(first) < 7*24*time.Hour; {
		next := s.Next(at)
		longest, at = max(longest, next.Sub(at)), next
	}
	return longest
}

// Lines returns the loss for people.
func (l Loss) Lines() []string {
	var phrases []string
	if len(l.Unsaved) > 0 {
		phrases = append(phrases, "all of "+strings.Join(l.Unsaved, ", ")+", which no backup has")
	}
	if len(l.Restored) > 0 {
		phrases = append(phrases, "the writes to "+strings.Join(l.Restored, ", ")+" since the restore")
	}
	if l.Seconds > 0 {
		text := span.Format((time.Duration(l.Seconds) * time.Second).Round(time.Minute)) + " of writes"
		if len(phrases) > 0 {
			text += " to the rest"
		}
		if len(l.Failing) > 0 {
			text += ", and growing, because the last backup of " + english.WordSeries(l.Failing, "and") + " has failed"
		}
		phrases = append(phrases, fmt.Sprintf("%s; saved up to %s", text, l.Since.UTC().Format("2006-01-02 15:04 UTC")))
	}
	if l.IsIncomplete && len(phrases) > 0 {
		phrases = append(phrases, "it may be more, because a node has not listed its data")
	}
	lines := []string{"worst loss: " + cmp.Or(strings.Join(phrases, "; "), "unknown")}
	for _, why := range l.WhyDaily {
		lines = append(lines, "backups are daily instead of hourly, because "+why)
	}
	return lines
}
