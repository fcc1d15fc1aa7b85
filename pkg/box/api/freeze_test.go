package api

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/freezer"
)

// freeze is an area of TestEndpoints. Package pause tests what becomes of the processes.
func (m *moby) freeze(t *testing.T) {
	id := m.start(t, "frozen", "sleep 1000")
	conn, err := m.DialHijack(t.Context(), freezer.Route+"?id="+id, "tcp", nil)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close()) }()
	reports := json.NewDecoder(conn)
	for _, stage := range []freezer.Stage{freezer.Freezing, freezer.Frozen} {
		var report freezer.Report
		require.NoError(t, reports.Decode(&report))
		require.Equal(t, stage, report.Stage, report.Error)
	}
	require.False(t, m.inspect(t, id).State.Paused)
}
