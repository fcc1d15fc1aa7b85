//go:build full

package agent

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/promtool"
)

func TestPromtool(t *testing.T) {
	promtool.Check(t, docsDir+"prometheus/cluster-alerts.yml", allMetrics(t))
}
