package config

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

// Windows are the recurring periods in which a node may reboot.
type Windows []window

type window struct {
	days         [7]bool // by time.Weekday of the start
	hour, minute int
	length       time.Duration
}

// ParseWindows reads "[DAYS] HH:MM LENGTH", several separated by semicolons. DAYS is a
// comma-separated list of days and ranges, such as Mon-Wed,Sat.
func ParseWindows(text string) (Windows, error) {
	var all Windows
	for one := range strings.SplitSeq(text, ";") {
		if err := refuseTimeRange(one); err != nil {
			return nil, err
		}
		words := strings.Fields(one)
		if len(words) < 2 {
			return nil, fmt.Errorf("%q is not [DAYS] HH:MM LENGTH, such as \"Sat,Sun 02:00 3h\"", one)
		}
		days, clock, length := words[:len(words)-2], words[len(words)-2], words[len(words)-1]
		if zone := zoneIn(words); zone != "" {
			return nil, fmt.Errorf("a window is in the node's time zone, which /etc/localtime sets: leave out %q", zone)
		}
		start, err := time.Parse("15:04", clock)
		if err != nil {
			return nil, fmt.Errorf("%q is not a time of day in [DAYS] HH:MM LENGTH", clock)
		}
		w := window{hour: start.Hour(), minute: start.Minute()}
		w.length, err = duration(5*time.Minute, 7*24*time.Hour)(length)
		if err != nil {
			return nil, err
		}
		w.days, err = parseDays(split(strings.Join(days, ",")))
		if err != nil {
			return nil, err
		}
		all = append(all, w)
	}
	return all, nil
}

// zoneIn returns the word after a window's start that names a time zone, such as CET, UTC+1, +01:00 or Europe/Berlin, or "".
func zoneIn(words []string) string {
	zone := regexp.MustCompile(`^\(?([A-Z]{1,5}|(?i:utc|gmt|[a-z]{1,3}t)|\pL+/.+)([+-][\d:]+)?\)?$|^[+-]\d\d:?\d\d$`)
	hasStarted := false
	for _, word := range words {
		if hasStarted && zone.MatchString(word) && weekday(word) < 0 {
			return word
		}
		hasStarted = hasStarted || strings.Contains(word, ":")
	}
	return ""
}

// refuseTimeRange explains a window such as "Sat 02:00-05:00", which has an end for a length.
func refuseTimeRange(window string) error {
	from, to, found := strings.CutLast(window, "-")
	if !found {
		return nil
	}
	words := strings.Fields(from)
	if len(words) == 0 {
		return nil
	}
	start, errStart := time.Parse("15:04", words[len(words)-1])
	endText := strings.Replace(strings.TrimSpace(to), "24:00", "00:00", 1)
	end, errEnd := time.Parse("15:04", endText)
	if errStart != nil || errEnd != nil {
		return nil
	}
	if !end.After(start) {
		end = end.Add(24 * time.Hour)
	}
	length := strings.Replace(strings.TrimSuffix(end.Sub(start).String(), "0s"), "h0m", "h", 1)
	return fmt.Errorf("a window has a start and a length, not an end: write %q", strings.Join(words, " ")+" "+length)
}

func parseDays(ranges []string) (days [7]bool, err error) {
	if len(ranges) == 0 {
		ranges = []string{"Sun-Sat"}
	}
	for _, text := range ranges {
		from, to, isRange := strings.Cut(text, "-")
		if !isRange {
			to = from
		}
		first, last := weekday(from), weekday(to)
		if first < 0 || last < 0 {
			return days, fmt.Errorf("%q is not a day of the week or a range such as Mon-Fri", text)
		}
		for days[last] = true; first != last; first = (first + 1) % 7 {
			days[first] = true
		}
	}
	return days, nil
}

func weekday(name string) time.Weekday {
	for day := range time.Weekday(7) {
		if len(name) >= 3 && strings.HasPrefix(strings.ToLower(day.String()), strings.ToLower(name)) {
			return day
		}
	}
	return -1
}

// Next returns the period that contains now, or else the next one, in now's time zone.
// Without windows both times are zero.
func (all Windows) Next(now time.Time) (start, end time.Time) {
	for _, w := range all {
		for offset := -8; offset <= 7; offset++ {
			// Noon exists on every day; the start may fall into a daylight saving gap.
			day := time.Date(now.Year(), now.Month(), now.Day()+offset, 12, 0, 0, 0, now.Location())
			from := w.startOn(day)
			to := from.Add(w.length)
			earliest := start.IsZero() || from.Before(start)
			if w.days[day.Weekday()] && to.After(now) && earliest {
				start, end = from, to
			}
		}
	}
	return start, end
}

// startOn moves a start that daylight saving time skips to AFTER the gap. West of UTC,
// time.Date would put it before, and the node would reboot earlier than it was allowed to.
func (w window) startOn(day time.Time) time.Time {
	start := time.Date(day.Year(), day.Month(), day.Day(), w.hour, w.minute, 0, 0, day.Location())
	wanted := time.Date(day.Year(), day.Month(), day.Day(), w.hour, w.minute, 0, 0, time.UTC)
	onTheClock := time.Date(start.Year(), start.Month(), start.Day(), start.Hour(), start.Minute(), 0, 0, time.UTC)
	return start.Add(max(0, wanted.Sub(onTheClock)))
}
