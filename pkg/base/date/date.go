// Package date reads the dates that people type for `date -d`, `touch -d` and the like:
// "2024-03-05 04:05", "5 Mar 2024", "@86400", "yesterday", "next friday", "2 hours ago".
// The words are English and those of GNU date.
package date

import (
	"fmt"
	"strings"
	"time"
)

// Parse returns the moment that text names. What it leaves open comes from now, whose
// time zone is used where the text names none; a date without a time is midnight.
func Parse(text string, now time.Time) (time.Time, error) {
	if zone, rest, found := zonePrefix(text); found {
		t, err := Parse(rest, now.In(zone))
		return t.In(now.Location()), err
	}
	if seconds, ok := strings.CutPrefix(strings.TrimSpace(text), "@"); ok {
		return sinceEpoch(seconds, now.Location())
	}
	p := &parser{rest: strings.ToLower(text), now: now, zone: now.Location()}
	p.year, p.month, p.day = now.Date()
	hasOnlySigns := strings.ContainsAny(text, "+-") && strings.Trim(text, "+- \t") == ""
	p.hasDate = hasOnlySigns // they name today
	for {
		p.rest = strings.TrimLeft(p.rest, " \t\n,")
		if p.rest == "" {
			break
		}
		if !p.item() {
			return time.Time{}, fmt.Errorf("%q is not a date such as 2024-03-05 14:30 or '2 days ago': cannot read %q", text, p.rest)
		}
	}
	return p.result()
}

type parser struct {
	rest string
	now  time.Time
	zone *time.Location

	year  int
	month time.Month
	day   int
	clock time.Duration // since midnight

	hasDate, hasClock, hasZone, hasYear bool

	weekday  time.Weekday
	weeks    int // 0: this weekday or the next, 1: the one after, -1: the last
	hasWeek  bool
	addYears int
	addMonth int
	addDays  int
	add      time.Duration
}

func (p *parser) result() (time.Time, error) {
	t := p.now
	switch {
	case p.hasDate, p.hasClock, p.hasWeek:
		t = time.Date(p.year, p.month, p.day, 0, 0, 0, 0, time.UTC)
		if _, month, day := t.Date(); month != p.month || day != p.day {
			return t, fmt.Errorf("there is no date %d-%02d-%02d", p.year, int(p.month), p.day)
		}
		t = p.at(p.year, p.month, p.day, p.clock)
		_, offset := t.Zone()
		typed := time.Date(p.year, p.month, p.day, 0, 0, 0, 0, time.UTC).Add(p.clock)
		if p.hasClock && t.Unix()+int64(offset) != typed.Unix() {
			return t, fmt.Errorf("there is no %s in this time zone: the clocks skip it", typed.Format("2006-01-02 15:04"))
		}
	case p.hasZone:
		year, month, day := p.now.Date()
		h, m, s := p.now.Clock()
		t = time.Date(year, month, day, h, m, s, p.now.Nanosecond(), p.zone)
	}
	if p.hasWeek && !p.hasDate {
		ahead := (int(p.weekday) - int(t.Weekday()) + 7) % 7
		weeks := p.weeks
		if weeks > 0 && ahead > 0 {
			weeks-- // "next friday" is the first one that follows today
		}
		t = t.AddDate(0, 0, ahead+7*weeks)
	}
	// A day later is the same time of the next day, also when the clocks change.
	return t.AddDate(p.addYears, p.addMonth, p.addDays).Add(p.add).In(p.now.Location()), nil
}

func (p *parser) at(year int, month time.Month, day int, clock time.Duration) time.Time {
	hour, rest := clock/time.Hour, clock%time.Hour
	return time.Date(year, month, day, int(hour), int(rest/time.Minute), int(rest%time.Minute/time.Second), int(rest%time.Second), p.zone)
}

func sinceEpoch(text string, zone *time.Location) (time.Time, error) {
	digits, fraction, _ := strings.Cut(strings.TrimPrefix(text, "-"), ".")
	seconds, rest, ok := number(digits)
	nanoseconds, ok2 := nanoseconds(fraction)
	if !ok || !ok2 || rest != "" {
		return time.Time{}, fmt.Errorf("%q is not a number of seconds since 1970", "@"+text)
	}
	if strings.HasPrefix(text, "-") {
		seconds, nanoseconds = -seconds, -nanoseconds
	}
	return time.Unix(int64(seconds), int64(nanoseconds)).In(zone), nil
}
