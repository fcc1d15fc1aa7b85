package proc

import (
	"fmt"
	"time"
)

// UptimeLine is what uptime prints and what top begins with.
func UptimeLine(now time.Time, up time.Duration, load [3]float64) string {
	return fmt.Sprintf(" %s up %s,  load average: %.2f, %.2f, %.2f", now.Format(time.TimeOnly), short(up), load[0], load[1], load[2])
}

func short(up time.Duration) string {
	minutes := int(up / time.Minute)
	text := ""
	if days := minutes / (24 * 60); days > 0 {
		text = Count(days, "day") + ", "
	}
	hours, minutes := minutes/60%24, minutes%60
	if hours > 0 {
		return text + fmt.Sprintf("%2d:%02d", hours, minutes)
	}
	return text + fmt.Sprintf("%d min", minutes)
}

// Count writes a number of things: 1 day, 2 days.
func Count(n int, name string) string {
	if n == 1 {
		return "1 " + name
	}
	return fmt.Sprintf("%d %ss", n, name)
}
