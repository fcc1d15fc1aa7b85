package engine

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

// reserve divides what boxd.service is granted between its two cgroups, "engine" and "containers".
// The engine and the shims get all of MemoryMin=, and a quarter of TasksMax= that no fork bomb can
// take. systemd cannot do that, because the cgroups below a delegated one are not its to set.
// Under any other layout, reserve does nothing.
func reserve(cgroupfs, own, containers string) error {
	service := path.Dir(own)
	if path.Base(own) != "engine" || containers != path.Join(service, "containers") {
		return nil
	}
	file := func(name string) string { return path.Join(cgroupfs, service, name) }
	read := func(name string) string {
		text, _ := os.ReadFile(file(name)) // a kernel argument may have disabled the controller
		return strings.TrimSpace(string(text))
	}
	tasks := read("pids.max")
	if number, err := strconv.Atoi(tasks); err == nil {
		tasks = strconv.Itoa(number - number/4)
	}
	if err := os.MkdirAll(file("containers"), 0o755); err != nil {
		return fmt.Errorf("cannot create the containers' cgroup: %w", err)
	}
	for _, s := range []struct{ controller, file, value string }{
		{"memory", "engine/memory.min", read("memory.min")},
		{"pids", "containers/pids.max", tasks},
	} {
		if !slices.Contains(strings.Fields(read("cgroup.controllers")), s.controller) {
			continue
		}
		if err := os.WriteFile(file("cgroup.subtree_control"), []byte("+"+s.controller), 0o644); err != nil {
			return fmt.Errorf("cannot enable the %s controller: %w", s.controller, err)
		}
		if err := os.WriteFile(file(s.file), []byte(s.value), 0o644); err != nil {
			return fmt.Errorf("cannot reserve resources for the daemon: %w", err)
		}
	}
	return nil
}

// protectSelf only logs an error: containers run without a reservation too.
func (e *Engine) protectSelf() {
	text, _ := os.ReadFile("/proc/self/cgroup") // without it, no layout matches
	own := strings.TrimPrefix(strings.TrimSpace(string(text)), "0::")
	if err := reserve("/sys/fs/cgroup", own, e.config.Cgroup); err != nil {
		e.config.Log.WithError(err).Warn("containers can starve the daemon")
	}
}

// reportOOM names the container, which the kernel's own message does only by its cgroup.
func (e *Engine) reportOOM(r *Record) {
	e.config.Log.WithField("container", r.Name).WithField("image", r.Config.Image).Warn("out of memory: the kernel has killed a process of the container")
	e.Events.Container("oom", r, nil)
}
