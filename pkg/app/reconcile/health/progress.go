package health

import (
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file follows the work of a new version during a transaction. Work gives it more time to answer, and keeps its
// application closed once it answers. Each wait is downtime. See docs/adr/0214-slow-or-failed.md.

const (
	// quietTime is how long an application that answers has to do no work.
	quietTime = 3 * time.Second
	// RestMargin is the time for the last Sample and the last checks of a Rest that has taken its whole timeout.
	RestMargin = 2 * quietTime
	// busyPatience is how long work that may be no migration keeps an application closed.
	busyPatience = 30 * time.Second
)

// A Sample is what an application has done since the previous Sample.
type Sample struct {
	At            time.Time
	All           state.Activity // of its new containers, and of those with data, in which most of a migration happens
	New           state.Activity // of its new containers alone
	Output        string         // of its new containers
	AwaitedOutput string         // of the service that the transaction waits for
	Stamp         string         // of its data
	IsStarting    bool           // some health check has retries left
	WasProbed     bool           // a probe has reached a container, which may have logged that among the data
}

// Progress keeps the time of the last sign of each kind of work.
type Progress struct {
	project.Transaction
	Began time.Time

	last  Sample
	lines seenLines

	busyAt    time.Time // it worked hard on the data
	workedAt  time.Time // it used the disk or the CPU, changed the data, or said something new
	stirredAt time.Time // it did anything at all
	saidAt    time.Time // it said something new
	allowedAt time.Time // a health check had retries left
	renewedAt time.Time // a step of the upgrade ended
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// Deadline returns the time by which the new version has to answer.
func (p *Progress) Deadline() time.Time {
	lastSign := latest(p.Began, p.renewedAt, p.workedAt, p.allowedAt)
	return p.Began.Add(min(lastSign.Sub(p.Began)+p.Timeout, p.Longest()))
}

// Renew gives the timeout anew, after a step of the upgrade has ended.
func (p *Progress) Renew(now time.Time) { p.renewedAt = latest(p.renewedAt, now) }

// SampledAt returns the start of the next Sample's interval.
func (p *Progress) SampledAt() time.Time { return latest(p.Began, p.last.At) }

// IsDue reports whether it is time for the next Sample.
func (p *Progress) IsDue(now time.Time) bool {
	return now.Sub(p.SampledAt()) >= min(5*time.Second, p.Timeout/4)
}

// Note takes the next Sample.
func (p *Progress) Note(s Sample) {
	interval := max(s.At.Sub(p.SampledAt()), time.Second)
	computes, usesDisk := isComputing(s.All, interval), isUsingDisk(s.All, interval)
	writes := !p.last.At.IsZero() && s.Stamp != p.last.Stamp
	downloads := float64(s.New.Received) > 16<<10*interval.Seconds()
	failsAgain := p.lines.hasFailure(s.AwaitedOutput)
	says := p.lines.note(s.Output)
	p.last = s

	works := usesDisk || computes || says || writes && !s.WasProbed
	if usesDisk || writes && computes {
		p.busyAt = s.At
	}
	if works {
		p.workedAt = s.At
	}
	if works || downloads || s.New.CPU > interval/20 {
		p.stirredAt = s.At
	}
	if s.IsStarting {
		p.allowedAt = s.At
	}
	if says {
		p.saidAt = s.At
	}
	if failsAgain && !says { // the work since its last new line has led to the same failure
		p.workedAt, p.allowedAt = p.saidAt, time.Time{}
	}
}

// Idle returns the time since the last sign of work. After half the timeout only hard work counts, because a loop that waits
// for something uses the CPU too.
func (p *Progress) Idle(now time.Time) time.Duration {
	last := p.workedAt
	if now.Sub(p.Began) >= p.Timeout/2 {
		last = p.busyAt
	}
	return now.Sub(latest(p.Began, p.renewedAt, last))
}

// HasStalledSince reports whether what has started at some time may be waiting for something that has not started.
func (p *Progress) HasStalledSince(began, now time.Time) bool {
	return min(now.Sub(began), p.Idle(now)) >= min(errorPatience, p.Timeout/2)
}

// MayBeStarting is for a container that has neither a port nor a health check to show the end of its start.
func (p *Progress) MayBeStarting(c *state.Container) bool {
	return p.SampledAt().Sub(latest(c.StartedAt, p.workedAt)) < quietTime
}

// A Rest is the wait for an application that answers to end its work. Nothing may probe it meanwhile.
type Rest struct {
	*Progress
	Since time.Time // the time of a Sample that has followed the last probe
	// IsSilent says that some new container has neither a port nor a health check. Then any sign of work counts.
	IsSilent bool
	// WasBusy says that the old version kept working hard too, even without clients.
	WasBusy bool
	// PrecedesWorkers says that a further Rest follows, which judges the same services.
	PrecedesWorkers bool
}

func (r Rest) quietTime() time.Duration {
	if r.PrecedesWorkers && !r.IsSilent {
		return quietTime / 2
	}
	return quietTime
}

func (r Rest) quietSince() time.Time {
	if r.IsSilent {
		return latest(r.Since, r.stirredAt)
	}
	return latest(r.Since, r.busyAt)
}

// IsDue reports whether it is time for the next Sample.
func (r Rest) IsDue(now time.Time) bool {
	return now.Sub(r.SampledAt()) >= time.Second || now.Sub(r.quietSince()) >= r.quietTime()
}

// HasEnded reports whether to stop waiting, and if so, whether the application is still busy.
func (r Rest) HasEnded() (hasEnded, isBusy bool) {
	now := r.SampledAt()
	if now.Sub(r.quietSince()) >= r.quietTime() {
		return true, false
	}
	patience := min(busyPatience, r.Timeout)
	if mayMigrate := now.Sub(r.busyAt) < quietTime && !r.WasBusy; mayMigrate {
		patience = r.Timeout
	}
	isOutOfTime := now.Sub(r.Began) >= r.Longest()-RestMargin
	hasEnded = now.Sub(r.Since) >= patience || isOutOfTime
	return hasEnded, hasEnded
}

// IsBusy takes what a container has done in an interval.
func IsBusy(a state.Activity, interval time.Duration) bool {
	return isComputing(a, interval) || isUsingDisk(a, interval)
}

func isComputing(a state.Activity, interval time.Duration) bool { return a.CPU > interval/5 }

func isUsingDisk(a state.Activity, interval time.Duration) bool {
	return float64(a.Bytes) > 256<<10*interval.Seconds()
}

// seenLines has the lines of some output, without their digits. A loop repeats itself, except for the time.
type seenLines map[string]bool

func withoutDigits(line string) string {
	return strings.Join(strings.FieldsFunc(line, unicode.IsDigit), "")
}

// note reports whether some output has a new line.
func (seen *seenLines) note(output string) (hasNew bool) {
	if *seen == nil {
		*seen = seenLines{}
	}
	for line := range strings.Lines(output) {
		hasNew = hasNew || !(*seen)[withoutDigits(line)]
		(*seen)[withoutDigits(line)] = true
	}
	return hasNew
}

var (
	failure = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)error|exception|fatal|panic|fail|cannot|could not|unable|retry|trying again`)
	})
	// tableName matches names such as failed_jobs, which tell of no failure.
	tableName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\b[a-z]+(_[a-z]+)+\b`) })
	// countOfFailures is a part of a line of progress, as in "500 rows, 0 errors".
	countOfFailures = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)\b0 (error|fail)|(error|fail)\w*"?[=:] ?0([\s,;)}]|$)`)
	})
)

// hasFailure reports whether some output has a line that tells of a failure, and that was seen before.
func (seen *seenLines) hasFailure(output string) bool {
	for line := range strings.Lines(output) {
		tellsOfFailure := failure().MatchString(tableName().ReplaceAllString(line, "")) && !countOfFailures().MatchString(line)
		if tellsOfFailure && (*seen)[withoutDigits(line)] {
			return true
		}
	}
	return false
}
