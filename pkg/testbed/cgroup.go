package testbed

import (
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"strings"
	"syscall"

	"github.com/opencontainers/cgroups"
	"github.com/opencontainers/cgroups/manager"
)

// A Cgroup is one in each of the kernel's hierarchies. Its maker calls Destroy.
type Cgroup struct{ cgroups.Manager }

// NewCgroup makes an empty cgroup with a limit, in bytes, on its memory and page cache; 0 is none.
func NewCgroup(memory int64) (*Cgroup, error) {
	priority, err := syscall.Getpriority(syscall.PRIO_PROCESS, 0) // 20 - nice
	if err != nil {
		return nil, err
	}
	// It weighs as much as two of the test's threads, whose nice value counts for nothing across cgroups.
	shares := 2 * uint64(1024*math.Pow(1.25, float64(priority-20)))
	path := "testbed-" + rand.Text()
	if cgroups.IsCgroup2UnifiedMode() {
		path = "/" + path // a cgroup with processes cannot pass on its controllers
	}
	m, err := manager.New(&cgroups.Cgroup{Path: path, Resources: &cgroups.Resources{}})
	if err != nil {
		return nil, err
	}
	const noProcess = -1
	err = m.Apply(noProcess)
	if err == nil {
		err = m.Set(&cgroups.Resources{Memory: memory, CpuShares: shares, SkipDevices: true})
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cannot create a cgroup: %w", err), m.Destroy())
	}
	return &Cgroup{m}, nil
}

// Dirs returns the cgroup's directories, by the mount points of their hierarchies.
func (g *Cgroup) Dirs() map[string]string {
	const base = "/sys/fs/cgroup/"
	if cgroups.IsCgroup2UnifiedMode() {
		return map[string]string{base: g.Path("")}
	}
	dirs := map[string]string{}
	for _, dir := range g.GetPaths() {
		hierarchy, _, _ := strings.Cut(strings.TrimPrefix(dir, base), "/")
		dirs[base+hierarchy] = dir
	}
	return dirs
}

// Limited returns a command line that runs another under the memory limit. A nil cgroup changes nothing.
func (g *Cgroup) Limited(args ...string) []string {
	if g == nil {
		return args
	}
	return append([]string{"sh", "-ec", `echo $$ >"$0/cgroup.procs"; exec "$@"`, g.Path("memory")}, args...)
}
