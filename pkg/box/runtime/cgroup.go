package runtime

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// cgroupRoot is where all cgroups are, of version 2 or, by controller, of version 1.
const cgroupRoot = "/sys/fs/cgroup"

// OOMKills returns how many processes the kernel has killed in a cgroup because the memory that
// it may have was used up.
func OOMKills(cgroup string) (int64, error) {
	text, err := os.ReadFile(filepath.Join(cgroupRoot, cgroup, "memory.events"))
	if os.IsNotExist(err) { // version 1
		text, err = os.ReadFile(filepath.Join(cgroupRoot, "memory", cgroup, "memory.oom_control"))
	}
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		var count int64
		if n, _ := fmt.Sscanf(line, "oom_kill %d", &count); n == 1 {
			return count, nil
		}
	}
	return 0, nil
}

// A Stall is for how much of the last 10, 60 and 300 seconds, in percent, processes waited for
// something, and for how many microseconds since they began.
type Stall struct {
	Avg10, Avg60, Avg300 float64
	Total                uint64
}

// Pressure is how long some processes of a cgroup waited, and how long all did at once (Linux,
// Documentation/accounting/psi.rst).
type Pressure struct{ Some, Full Stall }

// Pressures returns the pressure of a cgroup on cpu, memory and io. There is none where the kernel
// does not count it, and with version 1.
func Pressures(cgroup string) map[string]Pressure {
	all := map[string]Pressure{}
	for _, what := range []string{"cpu", "memory", "io"} {
		text, err := os.ReadFile(filepath.Join(cgroupRoot, cgroup, what+".pressure"))
		if err == nil {
			all[what] = parsePressure(string(text))
		}
	}
	return all
}

func parsePressure(text string) (p Pressure) {
	for line := range strings.Lines(text) {
		var who string
		var s Stall
		if _, err := fmt.Sscanf(line, "%s avg10=%f avg60=%f avg300=%f total=%d", &who, &s.Avg10, &s.Avg60, &s.Avg300, &s.Total); err != nil {
			continue
		}
		if who == "full" {
			p.Full = s
		} else {
			p.Some = s
		}
	}
	return p
}
