package column

import (
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/base/proc"
)

func seconds(_ view, p process) int64 { return p.Time() / proc.Ticks }

func start(_ view, p process) int64 { return p.Start }

func elapsed(v view, p process) int64 {
	return max(0, int64(v.Uptime/time.Second)-p.Start/proc.Ticks)
}

func started(v view, p process) time.Time {
	boot := v.Now.Add(-v.Uptime)
	return boot.Add(time.Duration(p.Start) * (time.Second / proc.Ticks))
}

// startTime is the time of today, the day of this year, or the year.
func startTime(v view, p process) string {
	s := started(v, p)
	switch {
	case s.Year() != v.Now.Year():
		return s.Format("2006")
	case s.YearDay() != v.Now.YearDay():
		return s.Format("Jan02")
	}
	return s.Format("15:04")
}

// perMille is the share of one processor over the process's whole life.
func perMille(v view, p process) int64 {
	life := elapsed(v, p)
	if life == 0 {
		return 0
	}
	return p.Time() * 1000 / proc.Ticks / life
}

func memoryPerMille(v view, p process) int64 {
	if v.Memory == 0 {
		return 0
	}
	return min(999, int64(uint64(p.Resident)*1000/v.Memory))
}

func tenths(n int64) string {
	if n > 999 {
		return fmt.Sprint(n / 10)
	}
	return fmt.Sprintf("%d.%d", n/10, n%10)
}

// clock is [[days-]hours:]minutes:seconds; hours are always there when full is true.
func clock(seconds int64, full bool) string {
	days, hours, minutes, seconds := seconds/86400, seconds/3600%24, seconds/60%60, seconds%60
	text := fmt.Sprintf("%02d:%02d", minutes, seconds)
	if full || hours > 0 || days > 0 {
		text = fmt.Sprintf("%02d:%s", hours, text)
	}
	if days > 0 {
		text = fmt.Sprintf("%d-%s", days, text)
	}
	return text
}

// state is the letter of the kernel and what BSD adds to it.
func state(p process) string {
	s := string(p.State)
	switch {
	case p.Nice < 0:
		s += "<"
	case p.Nice > 0:
		s += "N"
	}
	if p.Locked {
		s += "L"
	}
	if p.Session == p.PID {
		s += "s"
	}
	if p.Threads > 1 {
		s += "l"
	}
	if p.Foreground > 0 && p.Foreground == p.Group {
		s += "+"
	}
	return s
}
