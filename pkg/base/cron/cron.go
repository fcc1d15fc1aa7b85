// Package cron reads the schedules of backups and jobs, in the five fields of crontab(5) and by default in UTC. It
// turns one into a timer of systemd, and says when that is due, so that a missed run is noticed. It has no clock.
// The reader of Compose files checks schedules with it. On the nodes, noded and the helper process follow them with it.
package cron

import (
	"errors"
	"fmt"
	"math/bits"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A Schedule is a set of minutes.
type Schedule struct {
	minutes, hours, days, months, weekdays set
	// eitherDay says that both kinds of day are restricted, so that a day needs to match only one.
	eitherDay bool
	zone      *time.Location // nil for UTC
}

type set uint64

func (s set) has(value int) bool { return s&(1<<value) != 0 }

type field struct {
	name        string
	first, last int
	words       string // for the values from first on
}

const weekdayNames = "sun mon tue wed thu fri sat"

// Normalize returns the text to store for a schedule. It writes a range that ends on Sunday as mon-7. Digests cover that text.
func Normalize(text string) string {
	return regexp.MustCompile(`(?i)\b(mon|tue|wed|thu|fri|sat|[1-6])-sun\b`).ReplaceAllString(text, "$1-7")
}

// Parse also takes @hourly, @daily, @weekly and @monthly, with or without the @.
func Parse(text string) (s Schedule, err error) {
	text, s.zone, err = cutZone(text)
	if err != nil {
		return s, err
	}
	shorthands := map[string]string{"hourly": "0 * * * *", "daily": "0 0 * * *", "weekly": "0 0 * * 0", "monthly": "0 0 1 * *"}
	words := strings.Fields(Normalize(text))
	if long, isShort := shorthands[strings.TrimPrefix(text, "@")]; isShort {
		words = strings.Fields(long)
	}
	fields := []field{
		{"minute", 0, 59, ""}, {"hour", 0, 23, ""}, {"day", 1, 31, ""},
		{"month", 1, 12, "jan feb mar apr may jun jul aug sep oct nov dec"}, {"weekday", 0, 7, weekdayNames},
	}
	if len(words) != len(fields) {
		return s, fmt.Errorf(`invalid schedule %.80q: use hourly, daily, weekly, monthly, or cron's "MINUTE HOUR DAY MONTH WEEKDAY", such as "30 3 * * *" for 03:30, without a length or a time zone`, text)
	}
	for i, into := range []*set{&s.minutes, &s.hours, &s.days, &s.months, &s.weekdays} {
		*into, err = fields[i].parse(words[i])
		if err != nil {
			return s, fmt.Errorf("invalid schedule %.80q: the %s %w", text, fields[i].name, err)
		}
	}
	const secondSunday = 7
	if s.weekdays.has(secondSunday) {
		s.weekdays = s.weekdays&^(1<<secondSunday) | 1
	}
	days, weekdays := words[2], words[4]
	s.eitherDay = days[0] != '*' && weekdays[0] != '*'
	if s.Next(time.Unix(0, 0)).IsZero() {
		return s, fmt.Errorf("invalid schedule %.80q: there is no such day", text)
	}
	return s, nil
}

func (f field) parse(text string) (values set, err error) {
	for item := range strings.SplitSeq(text, ",") {
		span, stepText, hasStep := strings.Cut(item, "/")
		from, to, isRange := strings.Cut(span, "-")
		switch {
		case span == "*":
			from, to = strconv.Itoa(f.first), strconv.Itoa(f.last)
		case !isRange && hasStep:
			return 0, errors.New("has a step without a range; write */5 or 10-30/5")
		case !isRange:
			to = from
		}
		step := 1
		if hasStep {
			step, _ = strconv.Atoi(stepText) // 0 is refused
		}
		first, last := f.value(from), f.value(to)
		switch {
		case min(first, last) < f.first, max(first, last) > f.last, step < 1, step > f.last:
			return 0, fmt.Errorf("takes %s, in lists, ranges and steps", f.describe())
		case first > last:
			return 0, fmt.Errorf("has the range %s, which runs backwards; write %d-%d,%d-%d", span, first, f.last, f.first, last)
		}
		for value := first; value <= last; value += step {
			values |= 1 << value
		}
	}
	return values, nil
}

func (f field) describe() string {
	numbers := fmt.Sprintf("%d to %d", f.first, f.last)
	if words := strings.Fields(f.words); len(words) > 0 {
		return fmt.Sprintf("%s or %s to %s", numbers, words[0], words[len(words)-1])
	}
	return numbers
}

// value returns -1 for a text that is none.
func (f field) value(text string) int {
	if at := slices.Index(strings.Fields(f.words), strings.ToLower(text)); at >= 0 {
		return f.first + at
	}
	value, err := strconv.Atoi(text)
	if err != nil {
		return -1
	}
	return value
}

func (s Schedule) nextInUTC(after time.Time) time.Time {
	const longestGap = 41 // years between two 29 Februaries on the same weekday
	t := after.UTC().Truncate(time.Minute).Add(time.Minute)
	for end := t.AddDate(longestGap, 0, 0); t.Before(end); {
		switch {
		case !s.months.has(int(t.Month())):
			t = time.Date(t.Year(), t.Month()+1, 1, 0, 0, 0, 0, time.UTC)
		case !s.hasDay(t):
			t = time.Date(t.Year(), t.Month(), t.Day()+1, 0, 0, 0, 0, time.UTC)
		case !s.hours.has(t.Hour()):
			t = t.Truncate(time.Hour).Add(time.Hour)
		case !s.minutes.has(t.Minute()):
			t = t.Add(time.Minute)
		default:
			return t
		}
	}
	return time.Time{}
}

func (s Schedule) hasDay(t time.Time) bool {
	day, weekday := s.days.has(t.Day()), s.weekdays.has(int(t.Weekday()))
	matches := day && weekday
	if s.eitherDay {
		matches = day || weekday
	}
	return matches
}

// Calendar returns the values of OnCalendar= in systemd.timer(5).
func (s Schedule) Calendar() []string {
	if s.zone != nil {
		return s.wakeUps()
	}
	weekdays := s.weekdays.join(func(day int) string { return strings.Fields(weekdayNames)[day] })
	months, days := s.months.numbers(12), s.days.numbers(31)
	clock := s.hours.numbers(24) + ":" + s.minutes.numbers(60) + ":00 UTC"
	if s.eitherDay {
		return []string{fmt.Sprintf("%s *-%s-* %s", weekdays, months, clock), fmt.Sprintf("*-%s-%s %s", months, days, clock)}
	}
	return []string{fmt.Sprintf("%s *-%s-%s %s", weekdays, months, days, clock)}
}

// numbers takes how many values the field has.
func (s set) numbers(all int) string {
	if bits.OnesCount64(uint64(s)) == all {
		return "*"
	}
	return s.join(strconv.Itoa)
}

func (s set) join(name func(int) string) string {
	var names []string
	for value := range 64 {
		if s.has(value) {
			names = append(names, name(value))
		}
	}
	return strings.Join(names, ",")
}
