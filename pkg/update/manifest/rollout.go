package manifest

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// A Rollout is the schedule of one release on one channel. Nodes evaluate it themselves,
// so static files are enough to stage a release.
type Rollout struct {
	Start    time.Time `json:"start"`
	Waves    []Wave    `json:"waves,omitempty"` // none: every node at Start
	Paused   bool      `json:"paused,omitempty"`
	PausedAt time.Time `json:"pausedAt,omitzero"` // resuming delays Start by the length of the pause
}

// A Wave says that Percent of all nodes may update by Seconds after the start. The nodes
// that it adds are spread evenly over the time since the previous wave.
type Wave struct {
	Seconds int64   `json:"seconds"`
	Percent float64 `json:"percent"`
}

const (
	day         = 24 * 60 * 60
	maxWaves    = 100
	maxWaveDays = 366
)

// At returns when the node at a position in [0,1) may update; ok is false if the waves
// never reach it. It does NOT consider Paused.
func (r Rollout) At(position float64) (t time.Time, ok bool) {
	if len(r.Waves) == 0 {
		return r.Start, true
	}
	var previous Wave
	for _, w := range r.Waves {
		if position < w.Percent/100 {
			share := (position*100 - previous.Percent) / (w.Percent - previous.Percent)
			seconds := previous.Seconds + int64(share*float64(w.Seconds-previous.Seconds))
			return r.Start.Add(time.Duration(seconds) * time.Second), true
		}
		previous = w
	}
	return time.Time{}, false
}

// Percent returns the share of nodes that the waves have reached at a time, or had
// reached when they were paused.
func (r Rollout) Percent(now time.Time) float64 {
	if r.Paused && !r.PausedAt.IsZero() {
		now = r.PausedAt
	}
	elapsed := now.Sub(r.Start).Seconds()
	switch {
	case elapsed < 0:
		return 0
	case len(r.Waves) == 0:
		return 100
	}
	var previous Wave
	for _, w := range r.Waves {
		if elapsed < float64(w.Seconds) {
			share := (elapsed - float64(previous.Seconds)) / float64(w.Seconds-previous.Seconds)
			return previous.Percent + share*(w.Percent-previous.Percent)
		}
		previous = w
	}
	return previous.Percent
}

// ParseWaves reads a schedule such as "1%@1h,25%@1d,100%@3d". A wave without a time is
// due at the start.
func ParseWaves(text string) ([]Wave, error) {
	var waves []Wave
	for field := range strings.SplitSeq(text, ",") {
		share, after, timed := strings.Cut(field, "@")
		share, hasSign := strings.CutSuffix(strings.TrimSpace(share), "%")
		percent, err := strconv.ParseFloat(strings.TrimSpace(share), 64)
		var d time.Duration
		if err == nil && timed {
			d, err = ParseDuration(strings.TrimSpace(after))
		}
		if err != nil || !hasSign {
			return nil, fmt.Errorf("cannot read the wave %q: write a schedule like 1%%@1h,25%%@1d,100%%@3d", field)
		}
		waves = append(waves, Wave{Seconds: int64(d / time.Second), Percent: percent})
	}
	return waves, validWaves(waves)
}

// FormatWaves writes a schedule as ParseWaves reads it.
func FormatWaves(waves []Wave) string {
	var fields []string
	for _, w := range waves {
		field := strconv.FormatFloat(w.Percent, 'f', -1, 64) + "%"
		if w.Seconds > 0 {
			field += "@" + formatSeconds(w.Seconds)
		}
		fields = append(fields, field)
	}
	return strings.Join(fields, ",")
}

func formatSeconds(seconds int64) (text string) {
	for _, unit := range []struct {
		suffix  string
		seconds int64
	}{{"d", day}, {"h", 3600}, {"m", 60}, {"s", 1}} {
		if seconds >= unit.seconds {
			text += strconv.FormatInt(seconds/unit.seconds, 10) + unit.suffix
			seconds %= unit.seconds
		}
	}
	return text
}

// ParseDuration is time.ParseDuration with days, as in "7d" or "1d12h", and without signs.
func ParseDuration(text string) (time.Duration, error) {
	count, rest, hasDays := strings.Cut(text, "d")
	if !hasDays {
		count, rest = "0", text
	} else if rest == "" {
		rest = "0"
	}
	days, errDays := strconv.ParseUint(count, 10, 16)
	d, err := time.ParseDuration(rest)
	total := d + time.Duration(days)*day*time.Second
	if errDays != nil || err != nil || d < 0 || total < 0 {
		return 0, fmt.Errorf("cannot read the duration %q: write it like 30m, 12h or 7d", text)
	}
	return total, nil
}

func validWaves(waves []Wave) error {
	if len(waves) > maxWaves {
		return fmt.Errorf("cannot use %d waves: the limit is %d", len(waves), maxWaves)
	}
	var previous Wave
	for i, w := range waves {
		inRange := w.Percent >= 0 && w.Percent <= 100 // false for NaN
		switch {
		case !inRange:
			return fmt.Errorf("cannot use wave %d: %g%% is not between 0%% and 100%%", i+1, w.Percent)
		case w.Percent < previous.Percent:
			return fmt.Errorf("cannot use wave %d: percentages are cumulative and must not decrease", i+1)
		case w.Seconds < previous.Seconds:
			return fmt.Errorf("cannot use wave %d: times count from the start and must not decrease", i+1)
		case w.Seconds > maxWaveDays*day:
			return fmt.Errorf("cannot use wave %d: it is more than %d days after the start", i+1, maxWaveDays)
		}
		previous = w
	}
	return nil
}
