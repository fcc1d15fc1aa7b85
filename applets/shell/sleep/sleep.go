// Package sleep is the applet sleep.
package sleep

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main waits.
func Main(c *cli.Call) error {
	cli.DefaultSignals()
	o := c.Options("TIME...", "sleep 0.5\nsleep 1h 30m")
	times, err := o.ParseSome("duration")
	if err != nil {
		return err
	}
	seconds := 0.0
	for _, text := range times {
		unit := 1.0
		number := text
		for i, scale := range []float64{1, 60, 3600, 86400} {
			if rest, ok := strings.CutSuffix(text, "smhd"[i:i+1]); ok {
				number, unit = rest, scale
			}
		}
		n, err := strconv.ParseFloat(number, 64)
		if err != nil || n < 0 || math.IsNaN(n) {
			return cli.Usagef("invalid duration %q: expected one such as 5, 0.5, 10m, 2h or 1d", text)
		}
		seconds += n * unit
	}
	if seconds > math.MaxInt64/1e9 {
		time.Sleep(math.MaxInt64)
		return nil
	}
	time.Sleep(time.Duration(seconds * 1e9))
	return nil
}
