//go:build full

package application

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

func TestRoundTripsToThreeReplicas(t *testing.T) {
	newDistantOperator(t, "", 3).checkRoundTrips(20)
}

// TestALinkToThePreviousRelease has new commands reach a node of that release, and the reverse.
func TestALinkToThePreviousRelease(t *testing.T) {
	current := need.Build(t)
	t.Setenv("COREBOX_TEST_RELEASE", version.Previous)
	released := sequence.Build(t)
	for name, builds := range map[string][2]string{"its node": {released, current}, "its client": {current, released}} {
		t.Run(name, func(t *testing.T) {
			const applications = 6
			o := newDistantOperator(t, builds[0], 1)
			o.binary = builds[1] + "/corebox"
			for n := range applications - 1 {
				o.deployNext("-p", fmt.Sprint("other", n))
			}
			o.deployNext()
			o.deployNext()
			require.Contains(t, o.inShop("status"), "shop: running")
			require.Contains(t, o.inShop("logs"), fmt.Sprint("version ", o.version))
			require.Equal(t, "42\n", o.inShop("exec", "web", "expr", "40", "+", "2"))
			require.Equal(t, applications, strings.Count(o.inShop("ls"), " running "))
		})
	}
}

// TestDeployTimesOverALink is a benchmark, and judges no time. It compares a change of one line with Docker's own client and
// Compose, which reach the same node with SSH.
func TestDeployTimesOverALink(t *testing.T) {
	o := newDistantOperator(t, "", 1)
	programs := o.Dir + "/bin:" + o.conda("docker-cli=29.5.2") + "/bin:/usr/bin"
	o.Check(os.MkdirAll(o.Dir+"/.docker/cli-plugins", 0o755))
	o.Check(os.Symlink(o.conda("docker-compose=5.5.1")+"/bin/docker-compose", o.Dir+"/.docker/cli-plugins/docker-compose"))
	compose := func() {
		o.version++
		o.Write(o.Dir+"/twin/compose.yaml", fmt.Sprintf(distantProject, fmt.Sprint(o.version)))
		cmd := exec.CommandContext(t.Context(), "/usr/bin/env", "docker", "compose", "up", "-d", "--wait")
		cmd.Dir = o.Dir + "/twin"
		cmd.Env = []string{"HOME=" + o.Dir, "PATH=" + programs, "DOCKER_HOST=ssh://core@" + o.link.address}
		output, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", output)
	}
	median := func(project string, deploy func()) time.Duration {
		deploy() // the first changes more
		var times []time.Duration
		for range *rounds {
			_, took := o.link.measure(100*time.Millisecond, deploy)
			times = append(times, took)
			require.Equal(t, fmt.Sprint("version ", o.version), o.Nodes[0].Run("docker logs "+project+"-web-1"))
		}
		return slices.Sorted(slices.Values(times))[*rounds/2].Round(time.Millisecond)
	}
	peer, own := median("twin", compose), median("shop", func() { o.deployNext() })
	t.Logf("docker compose up -d --wait: %v; appctl deploy: %v, or %.2f times that (target: 0.7)", peer, own, own.Seconds()/peer.Seconds())
}
