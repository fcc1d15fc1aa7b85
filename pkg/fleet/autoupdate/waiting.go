//go:build !client

package autoupdate

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/cron"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file decides when a new image may start on data: at the owner's time, and after its publisher has had a while to
// withdraw it. That delay is the sum of intervals on the coordinator's monotonic clock, so no wrong date can shorten it.

const (
	defaultDelay  = 24 * time.Hour
	watchInterval = time.Hour
	// windowLength is how long after a time of its schedule an update may begin.
	windowLength = time.Hour
)

// A look is this coordinator's last request for a tag.
type look struct {
	asked    time.Time
	answered time.Time
	content  string // that the registry has then given; empty if the tag had not moved
}

// isDue takes the service that has the tag, and all services of its group.
func (l look) isDue(group string, s project.Service, services []project.Service, now time.Time) bool {
	return now.Sub(l.asked) >= watchInterval && followsTag(s) && isDelayed(group, services, s.Tag())
}

// isDelayed reports whether a new image of a tag has to wait: it starts on data, or a follower has asked for a delay.
func isDelayed(group string, services []project.Service, tag string) bool {
	hasDelay := func(s project.Service) bool { return s.AutoUpdateDelay != nil }
	return plan.HasTagOnData(group, services, tag) || slices.ContainsFunc(followersOf(services, tag), hasDelay)
}

// delayOf returns the longest delay that the followers of one tag have asked for, or the default.
func delayOf(followers []project.Service) time.Duration {
	var given []time.Duration
	for _, s := range followers {
		if s.AutoUpdateDelay != nil {
			given = append(given, *s.AutoUpdateDelay)
		}
	}
	if len(given) == 0 {
		return defaultDelay
	}
	return slices.Max(given)
}

// next returns the look after a lookup, and for how much longer the tag is now known to have had its content.
func (l look) next(found project.Lookup, now time.Time) (_ look, gained time.Duration) {
	l.asked = now
	if found.Failure != "" {
		return l, 0
	}
	if l.content != "" && l.content == found.Content {
		gained = max(0, now.Sub(l.answered))
	}
	return look{asked: now, answered: now, content: found.Content}, gained
}

// aged begins the delay anew if the tag has another image. A failed lookup says nothing.
func aged(t catalog.TagCheck, found project.Lookup, gained, delay time.Duration) catalog.TagCheck {
	switch {
	case found.Failure != "":
	case t.Candidate != found.Content:
		t.Candidate, t.Age = found.Content, 0
	default:
		t.Age = min(t.Age+gained, delay)
	}
	return t
}

// setsWindow reports whether a service's schedule counts for all followers of its tag. The services with data decide, if there are any.
func setsWindow(s project.Service, followers []project.Service) bool {
	hasData := func(s project.Service) bool { return len(s.Data) > 0 }
	return hasData(s) || !slices.ContainsFunc(followers, hasData)
}

// mayBegin reports whether a service whose tag is delayed may get what its tag stands for now. An update that has missed its window
// waits for the next one.
func mayBegin(s project.Service, t catalog.TagCheck, found project.Lookup, delay time.Duration, now time.Time) bool {
	schedule, err := cron.Parse(s.AutoUpdate)
	if err != nil {
		return false
	}
	opens := schedule.Next(now.Add(-windowLength))
	isInWindow := !opens.IsZero() && !opens.After(now)
	return isInWindow && t.Candidate == found.Content && t.Age >= delay
}

// watchTags looks at the tags that are delayed between their checks, to know since when they have had their images.
// It reports whether that has changed some check.
func (c tags) watchTags(ctx context.Context, group string, services []project.Service, checks map[string]catalog.TagCheck, now time.Time) bool {
	before := maps.Clone(checks)
	for _, s := range services {
		if !c.looks[s.Tag()].isDue(group, s, services, now) {
			continue
		}
		found, err := c.lookUp(ctx, group, []project.Service{s}, true)
		if err != nil { // the next check reports it
			found.Failure = err.Error()
		}
		c.noteLookup(followersOf(services, s.Tag()), checks, found, now)
	}
	return !maps.EqualFunc(before, checks, func(a, b catalog.TagCheck) bool { return a.Candidate == b.Candidate && a.Age == b.Age })
}

// noteLookup takes all followers of one tag.
func (c tags) noteLookup(followers []project.Service, checks map[string]catalog.TagCheck, found project.Lookup, now time.Time) {
	tag := followers[0].Tag()
	next, gained := c.looks[tag].next(found, now)
	c.looks[tag] = next
	for _, s := range followers {
		checks[s.Name] = aged(checks[s.Name], found, gained, delayOf(followers))
	}
}

func followersOf(services []project.Service, tag string) []project.Service {
	return lists.Filter(services, func(s project.Service) bool { return followsTag(s) && s.Tag() == tag })
}
