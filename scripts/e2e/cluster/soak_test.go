//go:build soak

package cluster

import (
	"flag"
	"math/rand/v2"
	"testing"
	"time"
)

var (
	duration = flag.Duration("duration", 30*time.Minute, "how long to inject faults")
	seed     = flag.Uint64("seed", rand.Uint64(), "seed for the choice of faults")
)

func TestCluster(t *testing.T) { Run(t, *duration, *seed) }
