package cluster

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// A Limit is a cgroup that limits the memory of its processes, with their page cache.
type Limit struct{ dir string }

// NewLimit needs root. The caller removes the cgroup.
func NewLimit(bytes int64) (*Limit, error) {
	parent, file := "/sys/fs/cgroup", "memory.max"
	groups, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(groups)) {
		if _, own, v1 := strings.Cut(strings.TrimSpace(line), ":memory:"); v1 {
			parent, file = filepath.Join(parent, "memory", own), "memory.limit_in_bytes"
		}
	}
	dir, err := os.MkdirTemp(parent, "kv-member-")
	if err != nil {
		return nil, fmt.Errorf("cannot create a cgroup: %w", err)
	}
	l := &Limit{dir}
	if err := os.WriteFile(filepath.Join(dir, file), fmt.Append(nil, bytes), 0); err != nil {
		return nil, cmp.Or(fmt.Errorf("cannot limit the memory: %w", err), l.Remove())
	}
	return l, nil
}

// SetLimit takes effect at the member's next start. It may be nil.
func (m *Member) SetLimit(l *Limit) { m.limit = l }

// Command returns a command line that runs another in the cgroup. A nil limit changes nothing.
func (l *Limit) Command(args ...string) []string {
	if l == nil {
		return args
	}
	return append([]string{"sh", "-ec", `echo $$ >"$0/cgroup.procs"; exec "$@"`, l.dir}, args...)
}

// Kills returns how many processes the kernel has killed for lack of memory.
func (l *Limit) Kills() (count int) {
	for _, file := range []string{"memory.events", "memory.oom_control"} {
		text, _ := os.ReadFile(filepath.Join(l.dir, file)) // each version of cgroups has one of them
		if _, number, ok := strings.Cut(string(text), "\noom_kill "); ok {
			_, _ = fmt.Sscan(number, &count)
		}
	}
	return count
}

// Remove fails while there is a process in the cgroup.
func (l *Limit) Remove() error { return os.Remove(l.dir) }
