package workload

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestMeterAddsReplicasUpAndKeepsAnHour(t *testing.T) {
	web, began := serviceID{"shop", "web"}, time.Unix(1e9, 0).UTC()
	later := began.Add(10 * time.Second)
	usage := usageBetween(
		map[string]reading{"busy": {web, began, 1e9, 1}, "restarted": {web, began, 9e9, 1}},
		map[string]reading{"busy": {web, later, 6e9, 10}, "restarted": {web, later, 1e9, 20}, "new": {web, later, 1e9, 30}})
	require.Equal(t, project.Usage{Time: later, CPU: 50, Memory: 60}, usage[web])
	var m Meter
	m.record(usage, later)
	m.record(nil, later.Add(59*time.Minute))
	require.Len(t, m.history[web], 1)
	m.record(nil, later.Add(61*time.Minute))
	require.Empty(t, m.history)
}
