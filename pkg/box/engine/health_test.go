package engine_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func TestAHealthCheckThatTimesOutLeavesNoChild(t *testing.T) {
	config := shell("exec sleep 1000")
	config.Healthcheck = &container.HealthConfig{
		Test:     []string{"CMD-SHELL", "test -e /child && exit 1; sleep 1000 & echo $! >/child; wait"},
		Interval: 50 * time.Millisecond, Timeout: 2 * time.Second, Retries: 1,
	}
	c := start(t, enginetest.Start(t), "web", container.CreateRequest{Config: config, HostConfig: &container.HostConfig{NetworkMode: "none"}})
	eventually(t, "the timeout", func() bool { return c.Health().Status == container.Unhealthy })
	root := fmt.Sprintf("/proc/%d/root", c.Record().PID)
	child, err := os.ReadFile(root + "/child")
	require.NoError(t, err)
	eventually(t, "the child's exit", func() bool {
		command, _ := os.ReadFile(root + "/proc/" + strings.TrimSpace(string(child)) + "/cmdline") // a zombie has none either
		return len(command) == 0
	})
}
