package agent

import (
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
)

func TestAnUpgradeRunsOnlyWithThePermit(t *testing.T) {
	root, err := os.MkdirTemp("", "node") // short enough for a socket
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(root)) })
	t.Setenv("COREBOX_ROOT", root)
	for _, file := range []string{local.StateFile, drainer.Socket} {
		require.NoError(t, os.MkdirAll(filepath.Dir(root+file), 0o755))
	}
	require.NoError(t, os.WriteFile(root+local.StateFile, nil, 0o644))
	listener, err := net.Listen("unix", root+drainer.Socket)
	require.NoError(t, err)
	calls, responses := make(chan string, 8), make(chan string, 1)
	noded := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		calls <- r.URL.RequestURI()
		if r.URL.Path == drainer.AskPath {
			_, _ = io.WriteString(w, <-responses) // the client would fail
		}
	})}
	go func() { _ = noded.Serve(listener) }() // it ends with Close
	t.Cleanup(func() { require.NoError(t, noded.Close()) })
	r := &round{agent: &agent{}}
	attempt := func(step plan.Step) {
		require.NoError(t, r.withPermit(t.Context(), step, func(context.Context, plan.Step) error {
			calls <- "run"
			return nil
		}))
	}

	attempt(plan.Renew)
	require.Equal(t, "run", <-calls)

	for _, step := range []plan.Step{plan.UpgradeCluster, plan.UpgradeControlPlane, plan.UpgradeKubelet} {
		responses <- `{"reason":"for the reboot of b"}`
		attempt(step)
		require.Equal(t, "/permit/ask?purpose=kubernetes&repair=false", <-calls)
		require.Empty(t, calls)
	}
	steps := []plan.Step{plan.Renew, plan.UpgradeKubelet}
	due, waitsFor := r.refusal.postpone(steps, time.Now())
	require.Equal(t, steps[:1], due)
	require.Equal(t, "the reboot of b", waitsFor)
	due, waitsFor = r.refusal.postpone(steps, r.refusal.retry)
	require.Equal(t, steps, due)
	require.Equal(t, "the reboot of b", waitsFor, "the report does not change at each retry")

	r.self.Upgrading = true
	responses <- "null"
	attempt(plan.UpgradeKubelet)
	require.Equal(t, []string{"/permit/ask?purpose=kubernetes&repair=true", "run", "/permit/return?purpose=kubernetes"}, []string{<-calls, <-calls, <-calls})
	_, waitsFor = r.refusal.postpone(steps, time.Now())
	require.Empty(t, waitsFor)
}
