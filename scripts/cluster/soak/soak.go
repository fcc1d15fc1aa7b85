// Package soak holds the released names of what is now scripts/e2e/cluster.
package soak

import (
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/scripts/e2e/cluster"
)

// Run is [cluster.Run].
func Run(t *testing.T, duration time.Duration, seed uint64) { cluster.Run(t, duration, seed) }

// Updated is [cluster.Updated].
func Updated(c *cli.Call) error { return cluster.Updated(c) }
