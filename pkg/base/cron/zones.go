package cron

import (
	"fmt"
	"strings"
	"time"
)

// zoneSeparator stands between a schedule and its time zone.
const zoneSeparator = " in "

// In returns the text that Parse takes for a schedule in a time zone, which may be empty.
func In(schedule, zone string) string {
	if zone == "" {
		return schedule
	}
	return schedule + zoneSeparator + zone
}

func cutZone(text string) (schedule string, zone *time.Location, err error) {
	schedule, name, hasZone := strings.Cut(text, zoneSeparator)
	if !hasZone {
		return schedule, nil, nil
	}
	zone, err = time.LoadLocation(name)
	if err != nil || name == "Local" {
		return "", nil, fmt.Errorf("unknown time zone %.80q; use a name such as Europe/Berlin", name)
	}
	return schedule, zone, nil
}

const everyHour set = 1<<24 - 1

func (s Schedule) offsetAt(t time.Time) time.Duration {
	_, seconds := t.In(s.zone).Zone()
	return time.Duration(seconds) * time.Second
}

// Next returns the first minute after a time.
func (s Schedule) Next(after time.Time) (first time.Time) {
	if s.zone == nil {
		return s.nextInUTC(after)
	}
	const longestShift = 2 * time.Hour // of the clocks, by which their readings can be out of order
	reading := func(t time.Time) time.Time { return t.Add(s.offsetAt(t)) }
	for next := s.nextInUTC(reading(after).Add(-longestShift)); !next.IsZero(); next = s.nextInUTC(next) {
		if !first.IsZero() && next.Sub(reading(first)) > longestShift {
			break
		}
		for _, t := range s.momentsOf(next) {
			if t.After(after) && (first.IsZero() || t.Before(first)) {
				first = t
			}
		}
	}
	return first
}

// momentsOf returns when a reading of the zone's clocks is due. A reading that they skip is made up for after the shift,
// and a reading that they repeat counts twice only in a schedule for every hour.
func (s Schedule) momentsOf(reading time.Time) []time.Time {
	before, after := s.offsetAt(reading.AddDate(0, 0, -1)), s.offsetAt(reading.AddDate(0, 0, 1))
	early, late := reading.Add(-before), reading.Add(-after)
	switch {
	case s.offsetAt(late) != after:
		return []time.Time{early}
	case s.offsetAt(early) != before:
		return []time.Time{late}
	case s.hours == everyHour:
		return []time.Time{early, late}
	}
	return []time.Time{early}
}

// wakeUps returns a calendar for each hour, because systemd would drop a time that the clocks skip.
func (s Schedule) wakeUps() []string {
	var minutes set
	for _, month := range []time.Month{time.January, time.July} {
		offset := int(s.offsetAt(time.Date(2100, month, 1, 0, 0, 0, 0, time.UTC)).Minutes()) // by the zone's latest rules
		for minute := range 60 {
			if s.minutes.has(minute) {
				minutes |= 1 << ((minute - offset + 24*60) % 60)
			}
		}
	}
	return []string{"*-*-* *:" + minutes.numbers(60) + ":00 UTC"}
}
