//go:build !client

package kmod

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Load gives the module in a file to the kernel, which unpacks .ko.xz, .ko.zst and
// .ko.gz by itself. The error is unix.EEXIST when the module is there already.
func Load(path, parameters string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	flags := 0
	if !strings.HasSuffix(path, ".ko") {
		flags = unix.MODULE_INIT_COMPRESSED_FILE
	}
	err = unix.FinitModule(int(f.Fd()), parameters, flags)
	if flags != 0 && (errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EOPNOTSUPP)) {
		return fmt.Errorf("%w: does this kernel support %s-compressed modules?", err, strings.TrimPrefix(filepath.Ext(path), "."))
	}
	return err
}

// Remove takes a module out of the kernel. One that is in use stays: unix.EWOULDBLOCK.
func Remove(name string, force bool) error {
	flags := unix.O_NONBLOCK
	if force {
		flags |= unix.O_TRUNC
	}
	return unix.DeleteModule(Normal(name), flags)
}

// IsLoaded says whether the running kernel has a module, built in or loaded.
func IsLoaded(name string) bool {
	dir := filepath.Join("/sys/module", Normal(name))
	state, err := os.ReadFile(filepath.Join(dir, "initstate"))
	if err != nil { // modules that are built in have none
		_, err := os.Stat(dir)
		return err == nil
	}
	return strings.TrimSpace(string(state)) == "live"
}

// A Loaded is a line of /proc/modules.
type Loaded struct {
	Name  string
	Size  int
	Uses  int // -1 when the kernel cannot remove modules
	Users []string
}

// ParseLoaded reads /proc/modules.
func ParseLoaded(text string) []Loaded {
	var all []Loaded
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) < 4 {
			continue
		}
		l := Loaded{Name: f[0], Uses: -1}
		fmt.Sscan(f[1], &l.Size)
		fmt.Sscan(f[2], &l.Uses)
		if users := strings.TrimSuffix(f[3], ","); users != "-" {
			l.Users = strings.Split(users, ",")
		}
		all = append(all, l)
	}
	return all
}

// Unused returns those modules needed by name that are loaded and that nothing uses, in
// the order in which they can be removed. loaded is /proc/modules.
func (m *Modules) Unused(name string, loaded []Loaded) []string {
	free := map[string]bool{}
	for _, l := range loaded {
		free[l.Name] = l.Uses == 0
	}
	var unused []string
	for _, need := range slices.Backward(m.depends[Normal(name)].needs) {
		if free[need] {
			unused = append(unused, need)
		}
	}
	return unused
}
