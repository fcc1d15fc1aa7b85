//go:build soak

package cluster

import (
	"cmp"
	"flag"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

var (
	duration = flag.Duration("duration", 30*time.Minute, "how long to inject faults")
	seed     = flag.Uint64("seed", 0, "seed for the choice of faults (default: $COREBOX_TEST_SEED, or a new one)")
)

func TestCluster(t *testing.T) {
	if *seed == 0 {
		*seed = need.Seed(t)
	}
	Run(t, cmp.Or(need.Time(t), *duration), *seed)
}
