package engine

import (
	"fmt"
	"maps"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/spec"
)

// cgroupFiles returns the settings of cgroup v2 from the kubelet and from a container's annotations.
func cgroupFiles(r *Record) (map[string]string, error) {
	var host unix.Sysinfo_t
	if err := unix.Sysinfo(&host); err != nil {
		return nil, fmt.Errorf("cannot read the size of the host's memory: %w", err)
	}
	files, err := spec.CgroupFiles(r.Host.Annotations, host.Totalram*uint64(host.Unit))
	if err != nil || len(files) == 0 || !unified() {
		return r.More.Unified, err
	}
	maps.Copy(files, r.More.Unified)
	return files, nil
}
