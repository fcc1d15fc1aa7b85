package engine_test

import (
	"testing"

	"github.com/moby/moby/api/types/container"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// TestKillEnded kills a container that has ended at the last moment. Once that killed the engine,
// which is this process: it has a group of its own here, so that nobody else would go with it.
func TestKillEnded(t *testing.T) {
	group := unix.Getpgrp()
	unix.Setpgid(0, 0) // fails for a session's leader, who has one
	defer unix.Setpgid(0, group)
	e := enginetest.Start(t)
	c, _, _ := run(t, e, container.CreateRequest{Config: shell("exit 3")})
	if err := e.KillNow(c); err != nil {
		t.Error(err)
	}
	if r := c.Record(); r.ExitCode != 3 {
		t.Errorf("the container's exit code became %d", r.ExitCode)
	}
}
