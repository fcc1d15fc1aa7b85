package engine_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/opencontainers/runc/libcontainer"
	"github.com/opencontainers/runc/libcontainer/configs"

	"github.com/corebox-os/corebox/pkg/box/runtime"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// TestExecWithJoinedSyscalls gives a container the state that version 0.1.0 wrote.
func TestExecWithJoinedSyscalls(t *testing.T) {
	settings := enginetest.Config(t)
	e := enginetest.StartWith(t, settings)
	p := newPeer(t, e, "", container.HostConfig{NetworkMode: "none"})
	path := filepath.Join(settings.Run, "runtime", p.Record().ID, "state.json")
	var state libcontainer.State
	must(t, runtime.ReadJSON(path, &state))
	joined := &configs.Syscall{Action: configs.Allow, Name: "no_such_call"}
	rules := []*configs.Syscall{joined}
	for _, rule := range state.Config.Seccomp.Syscalls {
		if rule.Action == configs.Allow && len(rule.Args) == 0 {
			joined.Name += " " + rule.Name
		} else {
			rules = append(rules, rule)
		}
	}
	state.Config.Seccomp.Syscalls = rules
	data, err := json.Marshal(state)
	must(t, err)
	must(t, os.WriteFile(path, data, 0o600))

	x, err := e.Exec(p.Container, container.ExecCreateRequest{Cmd: []string{"sh", "-c", "busybox unshare -U true || exit 7"}})
	must(t, err)
	_, err = e.ExecStart(t.Context(), x, true)
	must(t, err)
	<-x.Done()
	if _, code := x.State(); *code != 7 {
		t.Errorf("exit code %d: want a process that runs, and is filtered", *code)
	}
}
