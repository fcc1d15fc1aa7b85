package agent

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStatusOfATrial(t *testing.T) {
	w := newWorld(t)
	w.publish("2")
	n := w.node("a", "")
	n.rebootsInto("2")
	n.write("run/corebox/trial-progress", `{"reason": "check db: refused", "deadline": "2030-01-01T00:00:00Z"}`, 0o644)
	n.await("^trial: check db: refused")
	s, err := n.client.Status(t.Context())
	require.NoError(t, err)
	require.Equal(t, 2030, s.Until.UTC().Year())
}

func TestStatusWithoutAPublisher(t *testing.T) {
	n := newWorld(t).node("a", "REPOSITORY=")
	isManual := func(reason string) bool {
		n.await("^unconfigured: " + reason)
		s, err := n.client.Status(t.Context())
		require.NoError(t, err)
		return s.Manual
	}
	require.False(t, isManual("updates are not set up"), "with only a root")
	require.NoError(t, os.Remove(n.dir+"/etc/corebox/update-root.json"))
	require.True(t, isManual("updates come from 'nodectl upgrade'"))
	n.configure("")
	require.False(t, isManual("(updates are not set up|the configuration is invalid)"), "with only a repository")
	n.configure("REPOSITORY= CHECK_INTERVAL=soon")
	require.False(t, isManual("the configuration is invalid"))
}
