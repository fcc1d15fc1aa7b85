//go:build full

package agent

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/promtool"
)

func TestPromtool(t *testing.T) { promtool.Check(t, alertsDir+"update-alerts.yml", allMetrics()) }
