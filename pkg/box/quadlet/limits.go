package quadlet

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// podman runs a container in its service's cgroup, and boxd does not. So the limits in [Service]
// (systemd.resource-control(5)) become options of the container, and leave the service, whose
// process only follows the container.

// cgroupAnnotation is spec.CgroupAnnotation.
const cgroupAnnotation = "io.corebox.cgroup."

// A limit is a key of [Service] that reaches the container.
type limit struct {
	key     string
	rivals  string // the options of box that set the same
	options func(d *draft, value string) ([]string, error)
}

func serviceLimits() []limit {
	return []limit{
		{"MemoryMax", "--memory -m", memoryLimit("--memory", "memory.max")},
		{"MemoryLow", "--memory-reservation", memoryLimit("", "memory.low")},
		{"MemoryHigh", "", memoryLimit("", "memory.high")},
		{"MemoryMin", "", memoryLimit("", "memory.min")},
		{"MemorySwapMax", "--memory-swap", memoryLimit("", "memory.swap.max")},
		{"CPUQuota", "--cpus --cpu-quota --cpu-period", cpuQuota},
		{"CPUWeight", "--cpu-shares -c", cpuWeight},
		{"AllowedCPUs", "--cpuset-cpus", indexList("--cpuset-cpus")},
		{"AllowedMemoryNodes", "--cpuset-mems", indexList("--cpuset-mems")},
		{"TasksMax", "--pids-limit", taskLimit},
	}
}

// ReachesContainer reports whether a key of [Service] in a .container file limits the container.
func ReachesContainer(key string) bool {
	return key == "CPUQuotaPeriodSec" || slices.ContainsFunc(serviceLimits(), func(l limit) bool { return l.key == key })
}

// limits adds the options for the limits in [Service]. It runs AFTER the other options are added.
func (d *draft) limits() {
	var options []string
	for _, limit := range serviceLimits() {
		l := d.last("Service", limit.key)
		if l.value == "" || l.value == "infinity" {
			continue
		}
		if len(d.given(strings.Fields(limit.rivals)...)) > 0 {
			d.warn(l, "%s= in [Service] is ignored, because [Container] sets that limit too; remove one of them", l.key)
			continue
		}
		more, err := limit.options(d, l.value)
		if err != nil {
			d.warn(l, "%s=%s is ignored: %v", l.key, l.value, err)
		}
		options = append(options, more...)
	}
	d.option(options...)
}

func cgroupFile(file, value string) []string {
	return []string{"--annotation", cgroupAnnotation + file + "=" + value}
}

// memoryLimit uses the flag if there is one, so that 'box inspect' and 'box stats' show the limit.
func memoryLimit(flag, file string) func(*draft, string) ([]string, error) {
	const leastForFlag = 6 << 20 // as in dockerd
	return func(_ *draft, value string) ([]string, error) {
		if percent, ok := percentage(value); ok && percent <= 100 {
			return cgroupFile(file, strconv.FormatFloat(percent, 'f', -1, 64)+"%%"), nil // systemd expands %
		}
		size, ok := byteSize(value)
		if !ok {
			return nil, errors.New("use a size such as 512M, or a percentage")
		}
		if flag != "" && size >= leastForFlag {
			return []string{flag, fmt.Sprint(size)}, nil
		}
		return cgroupFile(file, fmt.Sprint(size)), nil
	}
}

// byteSize reads a number with one of systemd's suffixes, which are in capitals.
func byteSize(value string) (size uint64, ok bool) {
	const suffixes = "BKMGTP"
	digits := strings.TrimRight(value, suffixes)
	suffix := value[len(digits):]
	number, ok := decimal(strings.TrimSpace(digits))
	bytes := number * math.Pow(1024, float64(strings.Index(suffixes, suffix)))
	if !ok || len(suffix) > 1 || bytes >= math.MaxInt64 {
		return 0, false
	}
	return uint64(bytes), true
}

func decimal(digits string) (float64, bool) {
	number, err := strconv.ParseFloat(digits, 64)
	return number, err == nil && strings.Trim(digits, "0123456789.") == ""
}

func percentage(value string) (float64, bool) {
	digits, isPercentage := strings.CutSuffix(value, "%")
	number, ok := decimal(digits)
	return number, ok && isPercentage
}

func cpuQuota(d *draft, value string) ([]string, error) {
	const mostPercent = 1e6
	percent, ok := percentage(value)
	if !ok || percent < 0.1 || percent > mostPercent {
		return nil, errors.New("use a percentage of one CPU, such as 50% or 200%")
	}
	given := d.last("Service", "CPUQuotaPeriodSec")
	period, err := time.ParseDuration(cmp.Or(given.value, "100ms"))
	if err != nil {
		d.warn(given, "CPUQuotaPeriodSec= is ignored: use a duration such as 10ms")
		period = 100 * time.Millisecond
	}
	// The kernel takes a period of 1 ms to 1 s, and a quota of at least 1 ms. systemd stretches the period too.
	const millisecond, second = 1e3, 1e6
	micros := min(max(float64(period.Microseconds()), millisecond, math.Ceil(millisecond*100/percent)), second)
	return []string{"--cpu-period", fmt.Sprint(int64(micros)), "--cpu-quota", fmt.Sprint(int64(math.Round(micros * percent / 100)))}, nil
}

func cpuWeight(_ *draft, value string) ([]string, error) {
	if weight, err := strconv.ParseUint(value, 10, 16); err != nil || weight < 1 || weight > 10000 {
		return nil, errors.New("use a number from 1 to 10000")
	}
	return cgroupFile("cpu.weight", value), nil
}

func indexList(flag string) func(*draft, string) ([]string, error) {
	return func(_ *draft, value string) ([]string, error) {
		if strings.Trim(value, "0123456789,- ") != "" {
			return nil, errors.New("use a list such as 0,2-3")
		}
		return []string{flag, strings.Join(strings.Fields(strings.ReplaceAll(value, ",", " ")), ",")}, nil
	}
}

func taskLimit(_ *draft, value string) ([]string, error) {
	if count, err := strconv.ParseUint(value, 10, 31); err != nil || count == 0 {
		return nil, errors.New("use a number of tasks")
	}
	return []string{"--pids-limit", value}, nil
}
