// Package usage tells what containers take of a machine, from what the engine's API has
// counted at two moments. It asks nobody: `box top` brings the samples.
package usage

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/base/size"
)

// A Sample is what a container had used up to a moment.
type Sample struct {
	Name, Image, Status string
	At                  time.Time
	container.StatsResponse
}

// A Row is what a container takes now. What is counted in bytes is per second, but for Memory.
type Row struct {
	Name, Image, Status           string
	Processor                     float64 // percent of one processor
	Memory, Limit                 uint64  // without the cache of files, which others may have back
	In, Out, Read, Written, Tasks uint64
}

// Compare returns a row for each container in now, by id. One that was not there before has
// taken nothing yet.
func Compare(before, now map[string]Sample) []Row {
	rows := make([]Row, 0, len(now))
	for id, s := range now {
		row := Row{Name: s.Name, Image: s.Image, Status: s.Status, Memory: memory(s.MemoryStats), Limit: s.MemoryStats.Limit, Tasks: s.PidsStats.Current}
		if old, ok := before[id]; ok && s.At.After(old.At) {
			seconds := s.At.Sub(old.At).Seconds()
			rate := func(old, now uint64) uint64 {
				if now < old { // it has been started again
					old = 0
				}
				return uint64(float64(now-old) / seconds)
			}
			row.Processor = float64(rate(old.CPUStats.CPUUsage.TotalUsage, s.CPUStats.CPUUsage.TotalUsage)) / float64(time.Second) * 100
			oldIn, oldOut := traffic(old)
			in, out := traffic(s)
			oldRead, oldWritten := blocks(old)
			read, written := blocks(s)
			row.In, row.Out, row.Read, row.Written = rate(oldIn, in), rate(oldOut, out), rate(oldRead, read), rate(oldWritten, written)
		}
		rows = append(rows, row)
	}
	return rows
}

func memory(m container.MemoryStats) uint64 {
	for _, cache := range []string{"total_inactive_file", "inactive_file"} { // cgroup v1, v2
		if value, ok := m.Stats[cache]; ok {
			return m.Usage - min(value, m.Usage)
		}
	}
	return m.Usage
}

func traffic(s Sample) (in, out uint64) {
	for _, device := range s.Networks {
		in, out = in+device.RxBytes, out+device.TxBytes
	}
	return in, out
}

func blocks(s Sample) (read, written uint64) {
	for _, entry := range s.BlkioStats.IoServiceBytesRecursive {
		switch strings.ToLower(entry.Op) {
		case "read":
			read += entry.Value
		case "write":
			written += entry.Value
		}
	}
	return read, written
}

// Orders are the columns that Table can sort by; the largest comes first.
var Orders = []string{"CPU", "MEM", "NET", "DISK", "NAME"}

// Table sorts rows by one of Orders and prints them in columns.
func Table(rows []Row, order string) string {
	by := func(r Row) uint64 {
		switch order {
		case "CPU":
			return uint64(r.Processor * 1000)
		case "MEM":
			return r.Memory
		case "NET":
			return r.In + r.Out
		case "DISK":
			return r.Read + r.Written
		}
		return 0
	}
	slices.SortFunc(rows, func(a, b Row) int {
		if x, y := by(a), by(b); x != y {
			if x > y {
				return -1
			}
			return 1
		}
		return strings.Compare(a.Name, b.Name)
	})
	widest := len("NAME")
	for _, r := range rows {
		widest = max(widest, len(r.Name))
	}
	var out strings.Builder
	fmt.Fprintf(&out, "%-*s %6s %6s %6s %5s %7s %7s %7s %7s  %s\n", widest, "NAME", "%CPU", "MEM", "LIMIT", "TASKS", "IN/s", "OUT/s", "READ/s", "WRITE/s", "IMAGE, STATUS")
	for _, r := range rows {
		fmt.Fprintf(&out, "%-*s %6.1f %6s %6s %5d %7s %7s %7s %7s  %s, %s\n", widest, r.Name, r.Processor, size.Human(r.Memory), size.Human(r.Limit), r.Tasks,
			size.Human(r.In), size.Human(r.Out), size.Human(r.Read), size.Human(r.Written), r.Image, r.Status)
	}
	return out.String()
}
