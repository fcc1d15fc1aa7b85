// Package span reads lengths of time as sleep and timeout take them.
package span

import (
	"fmt"
	"math"
	"strconv"
	"time"
)

// Parse reads "5", "0.5", "10s", "3m", "2h" and "1d". What is longer than 292 years is
// cut to that.
func Parse(text string) (time.Duration, error) {
	number, unit := text, time.Second
	if text != "" {
		units := map[byte]time.Duration{'s': time.Second, 'm': time.Minute, 'h': time.Hour, 'd': 24 * time.Hour}
		if u, ok := units[text[len(text)-1]]; ok {
			number, unit = text[:len(text)-1], u
		}
	}
	n, err := strconv.ParseFloat(number, 64)
	if err != nil && !math.IsInf(n, 1) || n < 0 || math.IsNaN(n) {
		return 0, fmt.Errorf("%q is not a duration such as 5, 0.5, 10m, 2h or 1d", text)
	}
	if n *= float64(unit); n >= math.MaxInt64 {
		return math.MaxInt64, nil
	}
	return time.Duration(n), nil
}
