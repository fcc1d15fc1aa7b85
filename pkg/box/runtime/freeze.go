package runtime

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/opencontainers/cgroups"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/box/freezer"
)

// freezeTries is for a host with cgroup v1. Its freezer needs each process to run once, and
// libcontainer thaws and gives up after a fraction of a second, which a busy host can exceed.
const freezeTries = 20

// freeze calls pause again while it fails on cgroup v1. libcontainer has no error value for a freezer
// that is stuck, and its other failures return at once, so repeating those costs little.
func freeze(pause func() error, cgroupV2 bool) (err error) {
	for range freezeTries {
		err = pause()
		if err == nil || cgroupV2 || errors.Is(err, ErrEnded) {
			break
		}
	}
	return err
}

// endFreezing thaws a freezer of cgroup v1 whose caller was killed before it had frozen. It can stay
// in that state for ever, and libcontainer waits for the state to end before it loads a container.
func (r Runtime) endFreezing(id string) error {
	paths, _ := r.cgroupPaths(id) // libcontainer reports the error
	if paths["freezer"] == "" {
		return nil
	}
	file := filepath.Join(paths["freezer"], "freezer.state")
	now, _ := os.ReadFile(file) // the cgroup may be gone
	if strings.TrimSpace(string(now)) != "FREEZING" {
		return nil
	}
	return os.WriteFile(file, []byte("THAWED"), 0o644)
}

// Freezer returns the freezer that Pause and Thaw use. The error is fs.ErrNotExist if the container has exited.
func (r Runtime) Freezer(id string) (freezer.File, error) {
	paths, err := r.cgroupPaths(id)
	switch {
	case err != nil:
		return "", fmt.Errorf("cannot find the cgroup of container %s: %w", id, err)
	case cgroups.IsCgroup2UnifiedMode():
		return freezer.V2(paths[""]), nil
	case paths["freezer"] == "":
		return "", errors.New("the host has no cgroup freezer")
	}
	return freezer.V1(paths["freezer"]), nil
}

// cgroupPaths returns the directories of a container's cgroups by controller. That of cgroup v2 is "".
func (r Runtime) cgroupPaths(id string) (map[string]string, error) {
	var state struct {
		Paths map[string]string `json:"cgroup_paths"`
	}
	err := jsonfile.Read(filepath.Join(r.Root, id, "state.json"), &state)
	return state.Paths, err
}
