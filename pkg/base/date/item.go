package date

import (
	"strconv"
	"strings"
	"time"
)

// item reads one part of the text: a date, a time, a zone, a weekday or a distance.
func (p *parser) item() bool {
	if p.rest[0] == '+' || p.rest[0] == '-' {
		return p.signed()
	}
	if p.rest[0] >= '0' && p.rest[0] <= '9' {
		return p.numeric()
	}
	name := p.word()
	if name == "t" && p.hasDate { // 2024-03-05T14:30
		return p.rest != ""
	}
	if month := monthOf(name); month != 0 && !p.hasDate {
		p.skipBlank()
		day, rest, ok := number(p.rest)
		if !ok || day > 31 {
			return false
		}
		p.rest, p.hasDate, p.month, p.day = rest, true, month, day
		return true
	}
	if weekday, ok := weekdayOf(name); ok {
		p.weekday, p.hasWeek = weekday, true
		return true
	}
	switch name {
	case "now", "today":
		return true
	case "yesterday":
		p.addDays--
		return true
	case "tomorrow":
		p.addDays++
		return true
	case "z", "utc", "gmt", "ut":
		p.zone, p.hasZone = time.UTC, true
		return p.offsetOfUTC()
	case "next", "last", "this":
		count := map[string]int{"next": 1, "last": -1, "this": 0}[name]
		p.skipBlank()
		unit := p.word()
		if weekday, ok := weekdayOf(unit); ok {
			p.weekday, p.hasWeek, p.weeks = weekday, true, count
			return true
		}
		return p.distance(count, unit)
	}
	if zone, ok := abbreviated(name, p.now); ok && !p.hasZone {
		p.zone, p.hasZone = zone, true
		return true
	}
	return p.distance(1, name)
}

// offsetOfUTC reads the "+2" that may follow "utc" without a blank.
func (p *parser) offsetOfUTC() bool {
	if !p.hasClock || strings.IndexAny(p.rest, "+-") != 0 {
		return true
	}
	p.hasZone = false
	ok := p.signed()
	p.hasZone = true
	return ok
}

// signed reads "+2 days", or the zone that follows a time: "-0530", "+05:30". It skips a sign that stands alone.
func (p *parser) signed() bool {
	sign := 1
	if p.rest[0] == '-' {
		sign = -1
	}
	digits := strings.TrimLeft(p.rest[1:], " \t")
	n, rest, ok := number(digits)
	isAlone := rest == digits && (digits == "" || digits != p.rest[1:])
	if isAlone {
		p.rest = rest
		return true
	}
	if !ok {
		return false
	}
	length := len(digits) - len(rest)
	p.rest = rest
	p.skipBlank()
	before := p.rest
	if name := p.word(); name != "" && p.distance(sign*n, name) {
		return true
	}
	p.rest = before
	if !p.hasClock || p.hasZone {
		return false
	}
	hours, minutes := n, 0
	if length > 2 {
		hours, minutes = n/100, n%100
	} else if after, ok := strings.CutPrefix(rest, ":"); ok {
		if minutes, p.rest, ok = number(after); !ok {
			return false
		}
	}
	p.zone, p.hasZone = time.FixedZone("", sign*(hours*3600+minutes*60)), true
	return hours <= 24 && minutes < 60
}

func (p *parser) numeric() bool {
	n, rest, ok := number(p.rest)
	if !ok {
		return false
	}
	length := len(p.rest) - len(rest)
	switch {
	case strings.HasPrefix(rest, ":"):
		return !p.hasClock && p.time(n, rest[1:])
	case strings.HasPrefix(rest, "-"), strings.HasPrefix(rest, "/"):
		return !p.hasDate && p.date(n, length, rest)
	case length == 8 && !p.hasDate:
		p.year, p.month, p.day = n/10000, time.Month(n/100%100), n%100
		p.rest, p.hasDate, p.hasYear = rest, true, true
		return true
	}
	p.rest = rest
	p.skipBlank()
	before := p.rest
	name := p.word()
	month := monthOf(name)
	switch {
	case name == "am" || name == "pm":
		return !p.hasClock && p.setClock(n, 0, 0, name)
	case month != 0 && !p.hasDate:
		p.month, p.day, p.hasDate = month, n, true
		return true
	case name != "" && p.distance(n, name):
		return true
	}
	p.rest = before
	switch {
	case length == 4 && p.hasDate && !p.hasYear:
		p.year, p.hasYear = n, true
		return true
	case length == 4 && !p.hasClock:
		return p.setClock(n/100, n%100, 0, "")
	}
	return false
}

// date reads what follows the first number of 2024-03-05, 3/5/2024 or 5-mar-2024.
func (p *parser) date(first, length int, rest string) bool {
	separator := rest[:1]
	p.rest, p.hasDate = rest[1:], true
	if month := monthOf(p.word()); month != 0 {
		p.day, p.month = first, month
		if year, rest, ok := number(strings.TrimPrefix(p.rest, separator)); ok && rest != p.rest {
			p.year, p.rest, p.hasYear = century(year), rest, true
		}
		return true
	}
	second, rest, ok := number(p.rest)
	if !ok {
		return false
	}
	p.rest = rest
	third, hasThird := 0, strings.HasPrefix(rest, separator)
	if hasThird {
		if third, p.rest, ok = number(rest[1:]); !ok {
			return false
		}
	}
	switch {
	case hasThird && (separator == "-" || length > 2):
		p.year, p.month, p.day, p.hasYear = first, time.Month(second), third, true
		if length <= 2 {
			p.year = century(first)
		}
	case separator == "-":
		return false
	default:
		p.month, p.day = time.Month(first), second
		if hasThird {
			p.year, p.hasYear = century(third), true
		}
	}
	return true
}

func century(year int) int {
	switch {
	case year < 69:
		return year + 2000
	case year < 100:
		return year + 1900
	}
	return year
}

// time reads what follows the colon of 14:30, 14:30:59.5 or 2:30 pm.
func (p *parser) time(hour int, rest string) bool {
	minute, rest, ok := number(rest)
	if !ok {
		return false
	}
	second := 0
	var fraction int
	if after, found := strings.CutPrefix(rest, ":"); found {
		if second, rest, ok = number(after); !ok {
			return false
		}
		if after, found := strings.CutPrefix(rest, "."); found {
			end := len(after) - len(strings.TrimLeft(after, "0123456789"))
			if fraction, ok = nanoseconds(after[:end]); !ok {
				return false
			}
			rest = after[end:]
		}
	}
	p.rest = rest
	p.skipBlank()
	before := p.rest
	half := p.word()
	if half != "am" && half != "pm" {
		half, p.rest = "", before
	}
	ok = p.setClock(hour, minute, second, half)
	p.clock += time.Duration(fraction)
	return ok
}

func (p *parser) setClock(hour, minute, second int, half string) bool {
	if half != "" {
		if hour < 1 || hour > 12 {
			return false
		}
		hour %= 12
		if half == "pm" {
			hour += 12
		}
	}
	p.hasClock = true
	p.clock = time.Duration(hour)*time.Hour + time.Duration(minute)*time.Minute + time.Duration(second)*time.Second
	return hour < 24 && minute < 60 && second <= 60
}

// distance reads the "ago" that may follow and moves the result by count units.
func (p *parser) distance(count int, unit string) bool {
	before := p.rest
	p.skipBlank()
	if p.word() == "ago" {
		count = -count
	} else {
		p.rest = before
	}
	switch strings.TrimSuffix(unit, "s") {
	case "year":
		p.addYears += count
	case "month":
		p.addMonth += count
	case "fortnight":
		p.addDays += 14 * count
	case "week":
		p.addDays += 7 * count
	case "day":
		p.addDays += count
	case "hour":
		p.add += time.Duration(count) * time.Hour
	case "minute", "min":
		p.add += time.Duration(count) * time.Minute
	case "second", "sec":
		p.add += time.Duration(count) * time.Second
	default:
		return false
	}
	return true
}

func (p *parser) skipBlank() { p.rest = strings.TrimLeft(p.rest, " \t") }

func (p *parser) word() string {
	end := 0
	for end < len(p.rest) && p.rest[end] >= 'a' && p.rest[end] <= 'z' {
		end++
	}
	name := p.rest[:end]
	p.rest = p.rest[end:]
	return name
}

func number(text string) (n int, rest string, ok bool) {
	end := len(text) - len(strings.TrimLeft(text, "0123456789"))
	n, err := strconv.Atoi(text[:end])
	return n, text[end:], err == nil && n < 1<<40
}

// nanoseconds reads the digits behind a decimal point.
func nanoseconds(digits string) (int, bool) {
	n, err := strconv.Atoi((digits + "000000000")[:9])
	return n, err == nil
}

func monthOf(name string) time.Month {
	for month := time.January; month <= time.December; month++ {
		if full := strings.ToLower(month.String()); name == full || name == full[:3] || name == "sept" && month == time.September {
			return month
		}
	}
	return 0
}

func weekdayOf(name string) (time.Weekday, bool) {
	for day := time.Sunday; day <= time.Saturday; day++ {
		if full := strings.ToLower(day.String()); len(name) >= 3 && strings.HasPrefix(full, name) {
			return day, true
		}
	}
	return 0, false
}
