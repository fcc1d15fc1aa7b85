package lab

import (
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// A cgroup is a node's place in one of the host's hierarchies.
type cgroup struct{ mountPoint, dir string }

// newCgroups makes a cgroup in every hierarchy, and moves a process into them.
func (l *Lab) newCgroups(name string, pid int) (made []cgroup) {
	const base = "/sys/fs/cgroup"
	own, err := os.ReadFile("/proc/self/cgroup")
	l.Check(err)
	_, err = os.Stat(base + "/cgroup.controllers")
	onlyV2 := err == nil
	for line := range strings.Lines(string(own)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, parent, _ := strings.Cut(rest, ":")
		mountPoint := filepath.Join(base, strings.TrimPrefix(controllers, "name="))
		switch {
		case onlyV2:
			mountPoint, parent = base, "/" // a cgroup with processes cannot pass on its controllers
		case controllers == "":
			mountPoint = base + "/unified"
		}
		if _, err := os.Stat(mountPoint); err != nil {
			continue
		}
		dir := filepath.Join(mountPoint, parent, name)
		l.Check(os.MkdirAll(dir, 0o755))
		if controllers == "cpuset" {
			for _, file := range []string{"/cpuset.cpus", "/cpuset.mems"} {
				l.Write(dir+file, l.Read(filepath.Dir(dir)+file))
			}
		}
		if controllers == "cpu" {
			l.Write(dir+"/cpu.shares", strconv.Itoa(2*l.threadWeight())) // on a busy host, a node weighs as much as two of the test's threads
		}
		l.Write(dir+"/cgroup.procs", strconv.Itoa(pid))
		made = append(made, cgroup{mountPoint, dir})
	}
	return made
}

// threadWeight returns the scheduler's weight for the test's nice value, which counts for nothing across cgroups.
func (l *Lab) threadWeight() int {
	priority, err := syscall.Getpriority(syscall.PRIO_PROCESS, 0) // 20 - nice
	l.Check(err)
	return int(1024 * math.Pow(1.25, float64(priority-20)))
}

// remove fails while processes are still exiting.
func (g cgroup) remove() error {
	var dirs []string
	_ = filepath.WalkDir(g.dir, func(path string, entry fs.DirEntry, err error) error { // what it misses makes Remove fail
		if err == nil && entry.IsDir() {
			dirs = append(dirs, path)
		}
		return nil
	})
	for _, dir := range slices.Backward(dirs) {
		if err := os.Remove(dir); err != nil {
			return err
		}
	}
	return nil
}
