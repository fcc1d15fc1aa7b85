package runtime

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/opencontainers/cgroups"
	"github.com/opencontainers/cgroups/manager"
	"github.com/opencontainers/runc/libcontainer"
	"golang.org/x/sys/unix"
)

// ErrEnded says that the processes of a container have ended.
var ErrEnded = libcontainer.ErrNotRunning

// Pause stops all processes of a container, without their noticing, until Resume.
func (r Runtime) Pause(id string) error {
	container, _, err := r.find(id)
	if err == nil {
		err = freeze(container.Pause, cgroups.IsCgroup2UnifiedMode())
	}
	if err != nil {
		return fmt.Errorf("cannot pause the container %s: %w", id, err)
	}
	return nil
}

// Resume lets a paused container go on.
func (r Runtime) Resume(id string) error {
	container, _, err := r.find(id)
	if err == nil {
		err = container.Resume()
	}
	if err != nil {
		return fmt.Errorf("cannot resume the container %s: %w", id, err)
	}
	return nil
}

// Processes returns the PIDs of a container's processes, as the caller sees them.
func (r Runtime) Processes(id string) ([]int, error) {
	container, _, err := r.find(id)
	if err != nil {
		return nil, err
	}
	return container.Processes()
}

// Stats returns what a container has used.
func (r Runtime) Stats(id string) (*cgroups.Stats, error) {
	container, _, err := r.find(id)
	if err != nil {
		return nil, err
	}
	stats, err := container.Stats()
	if err != nil {
		return nil, fmt.Errorf("cannot read the statistics of container %s: %w", id, err)
	}
	return stats.CgroupStats, nil
}

// NotifyOOM returns a channel that gets a value whenever the kernel kills a process of a container
// for memory, and is closed when the container is gone.
func (r Runtime) NotifyOOM(id string) (<-chan struct{}, error) {
	container, _, err := r.find(id)
	if err != nil {
		return nil, err
	}
	return container.NotifyOOM()
}

// Thaw lets a container go on that may be paused.
func (r Runtime) Thaw(id string) error {
	if err := r.endFreezing(id); err != nil {
		return fmt.Errorf("cannot thaw the container %s: %w", id, err)
	}
	container, status, err := r.find(id)
	if err != nil || status != libcontainer.Paused {
		return err
	}
	return container.Resume()
}

// EndCgroup kills what runs in a cgroup and removes it: for a container whose launch was cut
// short, so that nothing else is known of it.
func EndCgroup(path string) error {
	m, err := manager.New(&cgroups.Cgroup{Path: path, Resources: &cgroups.Resources{}})
	if err != nil {
		return fmt.Errorf("cannot find the cgroup %s: %w", path, err)
	}
	pids, err := m.GetAllPids()
	if errors.Is(err, os.ErrNotExist) {
		pids = nil
	} else if err != nil {
		return fmt.Errorf("cannot list the processes of the cgroup %s: %w", path, err)
	}
	for _, pid := range pids {
		kill(pid, unix.SIGKILL) // it may have ended by now
	}
	return m.Destroy()
}

// Forget is a quicker Delete, which does not read what is known of the container: for one without
// hooks, whose cgroup the caller knows and whose first process it has seen end.
func (r Runtime) Forget(id, cgroup string) error {
	if err := EndCgroup(cgroup); err != nil {
		return err
	}
	return os.RemoveAll(filepath.Join(r.Root, id))
}
