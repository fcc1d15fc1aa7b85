package span

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// WithDays is time.ParseDuration that also takes whole days at the start, as in 7d or 1d12h.
func WithDays(text string) (time.Duration, error) {
	count, rest, hasDays := strings.Cut(text, "d")
	if !hasDays {
		count, rest = "0", text
	} else if rest == "" {
		rest = "0"
	}
	days, daysErr := strconv.ParseUint(count, 10, 16)
	d, err := time.ParseDuration(rest)
	total := d + time.Duration(days)*24*time.Hour
	wrongSign := hasDays && (d < 0 || total < 0)
	if daysErr != nil || err != nil || wrongSign {
		return 0, fmt.Errorf("%q is not a duration such as 30s, 12h or 7d", text)
	}
	return total, nil
}

// Format writes a duration as a person would type it for WithDays: 30d, 1h30m or 5s.
func Format(d time.Duration) string {
	const day = 24 * time.Hour
	if d > day && d%day == 0 {
		return fmt.Sprintf("%dd", d/day)
	}
	text := d.String()
	for _, zero := range []string{"m0s", "h0m"} {
		if strings.HasSuffix(text, zero) {
			text = text[:len(text)-len("0s")]
		}
	}
	return text
}
