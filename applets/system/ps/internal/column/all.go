package column

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/proc"
	"github.com/corebox-os/corebox/pkg/tools/screen"
)

type (
	view    = *View
	process = *proc.Process
)

func all() []Column {
	return []Column{
		{Names: "pid tgid", Header: "PID", Width: pidWidth, Number: func(_ view, p process) int64 { return int64(p.PID) }},
		{Names: "ppid", Header: "PPID", Width: pidWidth, Number: func(_ view, p process) int64 { return int64(p.Parent) }},
		{Names: "pgid pgrp", Header: "PGID", Width: pidWidth, Number: func(_ view, p process) int64 { return int64(p.Group) }},
		{Names: "sid sess session", Header: "SID", Width: pidWidth, Number: func(_ view, p process) int64 { return int64(p.Session) }},
		{Names: "tpgid", Header: "TPGID", Width: 5, Number: func(_ view, p process) int64 { return int64(p.Foreground) }},
		{Names: "user euser uname", Header: "USER", Width: 8, Left: true, Text: func(v view, p process) string { return name(v.Names.User(p.EUID)) }},
		{Names: "ruser", Header: "RUSER", Width: 8, Left: true, Text: func(v view, p process) string { return name(v.Names.User(p.UID)) }},
		{Names: "group egroup", Header: "GROUP", Width: 8, Left: true, Text: func(v view, p process) string { return name(v.Names.Group(p.EGID)) }},
		{Names: "rgroup", Header: "RGROUP", Width: 8, Left: true, Text: func(v view, p process) string { return name(v.Names.Group(p.GID)) }},
		{Names: "uid euid", Header: "UID", Width: 5, Number: func(_ view, p process) int64 { return int64(p.EUID) }},
		{Names: "ruid", Header: "RUID", Width: 5, Number: func(_ view, p process) int64 { return int64(p.UID) }},
		{Names: "gid egid", Header: "GID", Width: 5, Number: func(_ view, p process) int64 { return int64(p.EGID) }},
		{Names: "rgid", Header: "RGID", Width: 5, Number: func(_ view, p process) int64 { return int64(p.GID) }},

		{Names: "comm ucomm", Header: "COMMAND", Width: 15, Left: true, Text: comm},
		{Names: "ucmd", Header: "CMD", Width: 15, Left: true, Text: comm},
		{Names: "args command", Header: "COMMAND", Width: 27, Left: true, Text: args},
		{Names: "cmd", Header: "CMD", Width: 27, Left: true, Text: args},
		{Names: "exe", Header: "EXE", Width: 27, Left: true, Text: func(v view, p process) string {
			path, err := v.Dir.Executable(p.PID)
			if err != nil {
				return "-"
			}
			return path
		}},
		{Names: "cgroup", Header: "CGROUP", Width: 27, Left: true, Text: func(v view, p process) string { return dash(v.Dir.ControlGroup(p.PID)) }},
		{Names: "unit", Header: "UNIT", Width: 31, Left: true, Text: func(v view, p process) string { return dash(unit(v.Dir.ControlGroup(p.PID))) }},

		{Names: "pcpu %cpu", Header: "%CPU", Width: 4, Number: perMille, Text: func(v view, p process) string { return tenths(perMille(v, p)) }},
		{Names: "c", Header: "C", Width: 2, Number: func(v view, p process) int64 { return min(perMille(v, p)/10, 99) }},
		{Names: "pmem %mem", Header: "%MEM", Width: 4, Number: memoryPerMille, Text: func(v view, p process) string { return tenths(memoryPerMille(v, p)) }},
		{Names: "vsz vsize", Header: "VSZ", Width: 6, Number: func(_ view, p process) int64 { return p.Virtual >> 10 }},
		{Names: "rss rssize rsz", Header: "RSS", Width: 5, Number: func(_ view, p process) int64 { return p.Resident >> 10 }},
		{Names: "sz", Header: "SZ", Width: 5, Number: func(_ view, p process) int64 { return p.Virtual >> 12 }},
		{Names: "maj_flt majflt", Header: "MAJFL", Width: 6, Number: func(_ view, p process) int64 { return p.MajorFaults }},
		{Names: "min_flt minflt", Header: "MINFL", Width: 6, Number: func(_ view, p process) int64 { return p.MinorFaults }},

		{Names: "tty tt", Header: "TT", Width: 8, Left: true, Text: terminal},
		{Names: "tname", Header: "TTY", Width: 8, Left: true, Text: terminal},
		{Names: "stat", Header: "STAT", Width: 4, Left: true, Text: func(_ view, p process) string { return state(p) }},
		{Names: "state s", Header: "S", Width: 1, Left: true, Text: func(_ view, p process) string { return string(p.State) }},
		{Names: "f flag flags", Header: "F", Width: 1, Number: func(_ view, p process) int64 { return int64(p.Flags >> 6 & 7) }},
		{Names: "addr", Header: "ADDR", Width: 4, Text: func(view, process) string { return "-" }}, // of no use since paging
		{Names: "wchan", Header: "WCHAN", Width: 6, Left: true, Text: func(v view, p process) string { return dash(v.Dir.Waiting(p.PID)) }},

		{Names: "time cputime", Header: "TIME", Width: 8, Number: seconds, Text: func(v view, p process) string { return clock(seconds(v, p), true) }},
		{Names: "cputimes times", Header: "TIME", Width: 8, Number: seconds},
		{Names: "bsdtime", Header: "TIME", Width: 6, Number: seconds, Text: func(v view, p process) string {
			return fmt.Sprintf("%d:%02d", seconds(v, p)/60, seconds(v, p)%60)
		}},
		{Names: "etime", Header: "ELAPSED", Width: 11, Number: elapsed, Text: func(v view, p process) string { return clock(elapsed(v, p), false) }},
		{Names: "etimes", Header: "ELAPSED", Width: 7, Number: elapsed},
		{Names: "lstart", Header: "STARTED", Width: 24, Number: start, Text: func(v view, p process) string { return started(v, p).Format(time.ANSIC) }},
		{Names: "start", Header: "STARTED", Width: 8, Number: start, Text: func(v view, p process) string {
			if elapsed(v, p) > 24*3600 {
				return started(v, p).Format("Jan 02")
			}
			return started(v, p).Format(time.TimeOnly)
		}},
		{Names: "start_time", Header: "START", Width: 5, Left: true, Number: start, Text: startTime},
		{Names: "stime", Header: "STIME", Width: 5, Left: true, Number: start, Text: startTime},
		{Names: "bsdstart", Header: "START", Width: 6, Number: start, Text: func(v view, p process) string {
			if elapsed(v, p) > 24*3600 {
				return started(v, p).Format("Jan 02")
			}
			return started(v, p).Format("15:04")
		}},

		{Names: "ni nice", Header: "NI", Width: 3, Number: func(_ view, p process) int64 { return int64(p.Nice) }, Text: func(_ view, p process) string {
			if p.Policy == 1 || p.Policy == 2 { // real time: niceness means nothing
				return "-"
			}
			return fmt.Sprint(p.Nice)
		}},
		{Names: "pri", Header: "PRI", Width: 3, Number: func(_ view, p process) int64 { return 39 - int64(p.Priority) }},
		{Names: "priority", Header: "PRI", Width: 3, Number: func(_ view, p process) int64 { return int64(p.Priority) }},
		{Names: "opri", Header: "PRI", Width: 3, Number: func(_ view, p process) int64 { return 60 + int64(p.Priority) }},
		{Names: "rtprio", Header: "RTPRIO", Width: 6, Number: func(_ view, p process) int64 { return int64(p.Realtime) }, Text: func(_ view, p process) string {
			if p.Realtime == 0 {
				return "-"
			}
			return fmt.Sprint(p.Realtime)
		}},
		{Names: "cls class policy", Header: "CLS", Width: 3, Text: func(_ view, p process) string {
			classes := []string{"TS", "FF", "RR", "B", "-", "IDL", "DLN"}
			return classes[min(max(p.Policy, 0), len(classes)-1)]
		}},
		{Names: "nlwp thcount", Header: "NLWP", Width: 4, Number: func(_ view, p process) int64 { return int64(p.Threads) }},
		{Names: "psr", Header: "PSR", Width: 3, Number: func(_ view, p process) int64 { return int64(p.CPU) }},
	}
}

// name shortens what would not fit, as procps does.
func name(s string) string {
	if len(s) > 8 {
		return s[:7] + "+"
	}
	return s
}

func dash(s string) string {
	return cmp.Or(s, "-")
}

func comm(v view, p process) string {
	if p.State == 'Z' {
		return v.Indent[p.PID] + p.Name + " <defunct>"
	}
	return v.Indent[p.PID] + p.Name
}

func args(v view, p process) string { return v.Indent[p.PID] + screen.Printable(p.Command()) }

func terminal(v view, p process) string { return v.Terminals.Name(p.Terminal) }

func unit(group string) string {
	for part := range strings.SplitSeq(group, "/") {
		if strings.HasSuffix(part, ".service") || strings.HasSuffix(part, ".scope") {
			return part
		}
	}
	return ""
}
