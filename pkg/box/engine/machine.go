package engine

import (
	"cmp"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/docker/go-units"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/sys/capability"

	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/box/runtime"
)

// unified says whether the machine has cgroup v2 alone.
var unified = sync.OnceValue(func() bool {
	_, err := os.Stat("/sys/fs/cgroup/cgroup.controllers")
	return err == nil
})

// CgroupVersion is "1" or "2", as the machine has it.
func CgroupVersion() string {
	if unified() {
		return "2"
	}
	return "1"
}

// countsHugepages says whether cgroups can limit huge pages. Kubelets ask for it everywhere.
var countsHugepages = sync.OnceValue(func() bool {
	controllers, err := os.ReadFile("/sys/fs/cgroup/cgroup.controllers")
	if err != nil {
		_, err = os.Stat("/sys/fs/cgroup/hugetlb")
		return err == nil
	}
	return slices.Contains(strings.Fields(string(controllers)), "hugetlb")
})

// bounding returns the capabilities that this machine can give at all.
var bounding = sync.OnceValue(func() []string {
	own, err := capability.NewPid2(0)
	if err != nil || own.Load() != nil {
		return nil
	}
	var names []string
	for _, c := range capability.ListKnown() {
		if own.Get(capability.BOUNDING, c) {
			names = append(names, "CAP_"+strings.ToUpper(c.String()))
		}
	}
	return names
})

// OOMScore returns the adjustment nearest to the one asked for that this machine allows:
// without CAP_SYS_RESOURCE nobody can give less than his own.
func OOMScore(asked int) int {
	if slices.Contains(bounding(), "CAP_SYS_RESOURCE") {
		return asked
	}
	text, err := os.ReadFile("/proc/self/oom_score_adj")
	if err != nil {
		return asked
	}
	own, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return asked
	}
	return max(asked, own)
}

// checkProcessors refuses more of them, or others, than the machine has.
func checkProcessors(r *container.Resources) error {
	if r.NanoCPUs == 0 && r.CpusetCpus == "" {
		return nil
	}
	text, _ := os.ReadFile("/sys/devices/system/cpu/online")
	online := strings.TrimSpace(string(text))
	has, ok := processors(online)
	if !ok {
		return nil // the kernel will say
	}
	if n := int64(len(has)); r.NanoCPUs != 0 && (r.NanoCPUs < 1e7 || r.NanoCPUs > n*1e9) {
		return wrong("Range of CPUs is from 0.01 to %d.00, as there are only %d CPUs available", n, n)
	}
	asked, ok := processors(cmp.Or(r.CpusetCpus, online))
	if !ok {
		return wrong("Invalid value %s for cpuset cpus", r.CpusetCpus)
	}
	for n := range asked {
		if !has[n] {
			return wrong("Requested CPUs are not available - requested %s, available: %s", r.CpusetCpus, online)
		}
	}
	return nil
}

// processors reads a list such as 0-2,4.
func processors(list string) (set map[uint64]bool, ok bool) {
	set = map[uint64]bool{}
	for part := range strings.SplitSeq(list, ",") {
		from, to, _ := strings.Cut(part, "-")
		first, firstErr := strconv.ParseUint(from, 10, 13) // Linux has at most 8192
		last, lastErr := strconv.ParseUint(cmp.Or(to, from), 10, 13)
		if firstErr != nil || lastErr != nil || last < first {
			return nil, false
		}
		for n := first; n <= last; n++ {
			set[n] = true
		}
	}
	return set, true
}

// Pressure returns how much a container has to wait; nil when it does not run.
func (e *Engine) Pressure(r *Record) map[string]runtime.Pressure {
	if !r.Running() {
		return nil
	}
	return runtime.Pressures(e.cgroup(r))
}

// cgroup returns a container's cgroup. Unless it has a parent of its own, that is named as under dockerd,
// because Netdata and others find containers by it. One that exists under the ID alone keeps that name.
func (e *Engine) cgroup(r *Record) string {
	plain := path.Join("/", cmp.Or(r.Host.CgroupParent, e.config.Cgroup), r.ID)
	if rehearsal.IsOn("/") && !cgroupExists(plain) {
		plain = path.Join(e.rehearsedCgroup(r), r.ID)
	}
	if r.Host.CgroupParent != "" || cgroupExists(plain) {
		return plain
	}
	return path.Join(path.Dir(plain), "docker-"+r.ID+".scope")
}

func cgroupExists(cgroup string) bool {
	root := "/sys/fs/cgroup"
	if !unified() {
		root += "/devices" // which every container has
	}
	_, err := os.Stat(root + cgroup)
	return err == nil
}

// logLimits reads the options max-size and max-file of a log.
func logLimits(c container.LogConfig) (size int64, files int) {
	size, files = 10<<20, 3 // so that no container fills the disk
	if text := c.Config["max-size"]; text != "" {
		if parsed, err := units.RAMInBytes(text); err == nil {
			size = parsed
		}
		files = 1
	}
	if parsed, err := units.RAMInBytes(c.Config["cache-max-size"]); err == nil {
		size = parsed
	}
	if n, err := strconv.Atoi(cmp.Or(c.Config["cache-max-file"], c.Config["max-file"])); err == nil && n > 0 {
		files = n
	}
	return size, files
}
