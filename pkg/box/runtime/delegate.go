package runtime

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/opencontainers/cgroups"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// Delegate lets a user manage the cgroups below a cgroup, but not its own limits
// (cgroups(7), "Cgroups delegation"). With cgroup v1 that is systemd's hierarchy alone.
func Delegate(cgroup string, owner int) error {
	dir, files := filepath.Join(cgroupRoot, cgroup), []string{".", "cgroup.procs", "cgroup.threads", "cgroup.subtree_control"}
	if !cgroups.IsCgroup2UnifiedMode() {
		dir, files = filepath.Join(cgroupRoot, "systemd", cgroup), []string{".", "cgroup.procs", "tasks"}
	}
	errs := lists.Map(files, func(name string) error { return os.Chown(filepath.Join(dir, name), owner, owner) })
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("cannot delegate the cgroup %s: %w", cgroup, err)
	}
	return nil
}
