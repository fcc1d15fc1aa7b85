package runtime

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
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
	var state struct {
		Paths map[string]string `json:"cgroup_paths"`
	}
	text, _ := os.ReadFile(filepath.Join(r.Root, id, "state.json")) // libcontainer reports the error
	if json.Unmarshal(text, &state) != nil || state.Paths["freezer"] == "" {
		return nil
	}
	file := filepath.Join(state.Paths["freezer"], "freezer.state")
	now, _ := os.ReadFile(file) // the cgroup may be gone
	if strings.TrimSpace(string(now)) != "FREEZING" {
		return nil
	}
	return os.WriteFile(file, []byte("THAWED"), 0o644)
}
