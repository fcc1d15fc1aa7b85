package find

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/date"
)

type stamp func(*unix.Stat_t) time.Time

func accessed(s *unix.Stat_t) time.Time { return time.Unix(s.Atim.Unix()) }
func changed(s *unix.Stat_t) time.Time  { return time.Unix(s.Ctim.Unix()) }
func modified(s *unix.Stat_t) time.Time { return time.Unix(s.Mtim.Unix()) }

func stampOf(letter byte) (stamp, bool) {
	of, ok := map[byte]stamp{'a': accessed, 'c': changed, 'm': modified}[letter]
	return of, ok
}

const day = 24 * time.Hour

// age counts whole days: what is 47 hours old is 1 day old.
func (p *parser) age(of stamp, unit time.Duration) func(*unix.Stat_t) int64 {
	return func(s *unix.Stat_t) int64 {
		old := p.Now.Sub(of(s))
		if old < 0 {
			return int64(old/unit) - 1
		}
		return int64(old / unit)
	}
}

// minutes compares to the second: +5 is more than 5 minutes ago, 5 is the fifth minute.
func (p *parser) minutes(of stamp) func(string) (test, error) {
	return func(word string) (test, error) {
		n, err := strconv.ParseFloat(strings.TrimLeft(word, "+-"), 64)
		if err != nil {
			return nil, fmt.Errorf("%q is not a number of minutes", word)
		}
		limit := time.Duration(n * float64(time.Minute))
		return p.onStat(func(stat *unix.Stat_t) bool {
			switch old := p.Now.Sub(of(stat)); word[0] {
			case '+':
				return old > limit
			case '-':
				return old < limit
			default:
				return old < limit && old >= limit-time.Minute
			}
		}), nil
	}
}

// newer reads -newerXY: time X of the file against time Y of the one that is named, or
// against a date where Y is t.
func (p *parser) newer(x, y byte) (test, error) {
	of, ok := stampOf(x)
	against, ok2 := stampOf(y)
	if !ok || !ok2 && y != 't' {
		return nil, fmt.Errorf("unknown test -newer%c%c", x, y)
	}
	word, err := p.next()
	if err != nil {
		return nil, err
	}
	var limit time.Time
	if y == 't' {
		limit, err = date.Parse(word, p.Now)
	} else {
		var stat unix.Stat_t
		if err = unix.Stat(word, &stat); err != nil {
			err = fmt.Errorf("cannot find %s: %w", word, err)
		}
		limit = against(&stat)
	}
	return p.onStat(func(stat *unix.Stat_t) bool { return of(stat).After(limit) }), err
}
