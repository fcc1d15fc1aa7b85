package runtime

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/opencontainers/runc/libcontainer"
	"github.com/opencontainers/runc/libcontainer/configs"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
)

// splitJoinedCalls rewrites the state of a container that version 0.1.0 has started. That
// stored all syscalls of a seccomp rule under one name, separated by spaces; libcontainer
// would skip such a name, and a new process could make no syscall at all.
func (r Runtime) splitJoinedCalls(c *libcontainer.Container) (*libcontainer.Container, error) {
	filter := c.Config().Seccomp
	if filter == nil || !slices.ContainsFunc(filter.Syscalls, func(s *configs.Syscall) bool { return strings.Contains(s.Name, " ") }) {
		return c, nil
	}
	path := filepath.Join(r.Root, c.ID(), "state.json")
	var state libcontainer.State
	if err := ReadJSON(path, &state); err != nil {
		return nil, err
	}
	var split []*configs.Syscall
	for _, rule := range state.Config.Seccomp.Syscalls {
		for name := range strings.FieldsSeq(rule.Name) {
			single := *rule
			single.Name = name
			split = append(split, &single)
		}
	}
	state.Config.Seccomp.Syscalls = split
	if err := jsonfile.Write(path, state, 0o600); err != nil {
		return nil, fmt.Errorf("cannot convert the state of container %s: %w", c.ID(), err)
	}
	return libcontainer.Load(r.Root, c.ID())
}
