//go:build full

package agent

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/server"
)

func TestDegradedBadRelease(t *testing.T) {
	w := newWorld(t)
	w.publish("2.0.0")
	const token = "0123456789abcdef"
	s, err := server.Open(server.Config{Repository: w.repo.Dir, StateDir: t.TempDir(), NodeToken: token})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	setting := "OMAHA_URL=" + strings.Replace(w.serve(s.ServeHTTP), "//", "//node:"+token+"@", 1) + "/v1/update"
	for _, name := range []string{"a", "b", "c"} {
		n := w.node(name, setting)
		n.rebootsInto("2.0.0")
		n.failsGate("no network", "1")
		n.await("^idle: 2.0.0 was rejected")
	}
	n := w.node("d", setting)
	n.await("halted: it failed on 3")
	w.publish("3.0.0")
	n.updatesTo("3.0.0")
}
