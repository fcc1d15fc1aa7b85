package workload

import (
	"encoding/json"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// A countingEngine has one container that belongs to no group.
type countingEngine struct {
	events      chan events.Message // closing it ends the stream
	inspections atomic.Int64
	restarts    atomic.Int64 // a container with some is restarting
	isBroken    atomic.Bool
}

func (e *countingEngine) state() *container.State {
	if e.restarts.Load() > 0 {
		return &container.State{Running: true, Restarting: true, Status: container.StateRestarting}
	}
	return &container.State{Running: true, Status: container.StateRunning}
}

func (e *countingEngine) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	out := json.NewEncoder(w)
	switch {
	case e.isBroken.Load():
		http.Error(w, "broken", http.StatusInternalServerError)
	case strings.HasSuffix(r.URL.Path, "/events"):
		_ = http.NewResponseController(w).Flush()
		for event := range e.events {
			_ = out.Encode(event)
			_ = http.NewResponseController(w).Flush()
		}
	case strings.HasSuffix(r.URL.Path, "/containers/json"):
		_ = out.Encode([]container.Summary{{ID: "a", Names: []string{"/web"}, State: e.state().Status}})
	default:
		e.inspections.Add(1)
		_ = out.Encode(container.InspectResponse{
			ID: "a", Name: "/web", State: e.state(), RestartCount: int(e.restarts.Load()),
			Config: &container.Config{}, HostConfig: &container.HostConfig{}, NetworkSettings: &container.NetworkSettings{},
		})
	}
}

func TestContainersAreInspectedOnlyWhenTheyMayHaveChanged(t *testing.T) {
	dir, err := os.MkdirTemp("", "node") // short enough for a socket
	require.NoError(t, err)
	defer func() { _ = os.RemoveAll(dir) }()
	root := local.Root(dir)
	require.NoError(t, os.MkdirAll(filepath.Dir(root.Path(boxconn.Socket)), 0o700))
	listener, err := net.Listen("unix", root.Path(boxconn.Socket))
	require.NoError(t, err)
	engine := &countingEngine{events: make(chan events.Message)}
	server := &http.Server{Handler: engine}
	go func() { _ = server.Serve(listener) }()
	defer func() { _ = server.Close() }()

	w, now := NewWatch(Node{Root: root}), time.Now()
	inspectionsIn := func(looks int) int64 {
		before := engine.inspections.Load()
		for range looks {
			now = now.Add(10 * time.Second)
			_, err := w.Compare(t.Context(), now)
			require.NoError(t, err)
		}
		return engine.inspections.Load() - before
	}
	require.EqualValues(t, 3, inspectionsIn(3), "without events, each look has to ask")

	var following sync.WaitGroup
	subscribed := make(chan struct{})
	following.Go(func() {
		_ = w.withEngine(func(boxd *client.Client) error {
			return w.follow(t.Context(), boxd, sync.OnceFunc(func() { close(subscribed) }))
		})
	})
	<-subscribed
	require.EqualValues(t, 2, inspectionsIn(24), "one in two minutes")
	require.EqualValues(t, 1, inspectionsIn(1))

	engine.isBroken.Store(true)
	_, err = w.Compare(t.Context(), now)
	require.ErrorContains(t, err, "broken")
	engine.isBroken.Store(false)
	require.EqualValues(t, 1, inspectionsIn(2))

	send := func(kind events.Type, actor events.Actor) {
		engine.events <- events.Message{Type: kind, Action: events.ActionUpdate, Actor: actor}
		require.Eventually(t, func() bool {
			w.sight.news.mu.Lock()
			defer w.sight.news.mu.Unlock()
			return len(w.sight.news.touched) > 0
		}, time.Minute, time.Millisecond)
	}
	send(events.ContainerEventType, events.Actor{ID: "b"})
	require.Zero(t, inspectionsIn(1), "the event of another container")
	send(events.ContainerEventType, events.Actor{ID: "a"})
	require.EqualValues(t, 1, inspectionsIn(1))
	send(events.NetworkEventType, events.Actor{ID: "n", Attributes: map[string]string{"container": "a"}})
	require.EqualValues(t, 1, inspectionsIn(1))

	engine.restarts.Store(loopRestarts)
	send(events.ContainerEventType, events.Actor{ID: "a"})
	require.EqualValues(t, 3, inspectionsIn(3), "what has a finding is looked at each time")

	engine.restarts.Store(0)
	require.EqualValues(t, 1, inspectionsIn(3))
	close(engine.events)
	following.Wait()
	require.EqualValues(t, 3, inspectionsIn(3))
}
