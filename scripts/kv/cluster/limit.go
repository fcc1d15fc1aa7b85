package cluster

import "github.com/corebox-os/corebox/pkg/testbed"

// A Limit is a cgroup that limits the memory of its processes, with their page cache.
type Limit struct{ cgroup *testbed.Cgroup }

// NewLimit needs root. The caller removes the cgroup.
func NewLimit(bytes int64) (*Limit, error) {
	cgroup, err := testbed.NewCgroup(bytes)
	if err != nil {
		return nil, err
	}
	return &Limit{cgroup}, nil
}

// SetLimit takes effect at the member's next start. It may be nil.
func (m *Member) SetLimit(l *Limit) { m.limit = l }

// Command returns a command line that runs another in the cgroup. A nil limit changes nothing.
func (l *Limit) Command(args ...string) []string {
	if l == nil {
		return args
	}
	return l.cgroup.Limited(args...)
}

// Kills returns how many processes the kernel has killed for lack of memory.
func (l *Limit) Kills() int {
	count, _ := l.cgroup.OOMKillCount() // older kernels do not count
	return int(count)
}

// Remove fails while there is a process in the cgroup.
func (l *Limit) Remove() error { return l.cgroup.Destroy() }
