package engine

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/condition"
)

// A doorman is a boxd that notes the states that it is asked to apply.
type doorman struct {
	local projectdir.Local

	sync.Mutex
	oneOffs []container.Summary
	fails   bool
	applied []entrance.State
}

func (d *doorman) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	d.Lock()
	defer d.Unlock()
	switch {
	case r.URL.Path != entrance.Route:
		_ = json.NewEncoder(w).Encode(d.oneOffs) // the client judges it
	case d.fails || r.FormValue("group") != d.local.Group:
		http.Error(w, "no nftables", http.StatusInternalServerError)
	default:
		d.applied = append(d.applied, entrance.Read(d.local))
		w.WriteHeader(http.StatusNoContent)
	}
}

func newDoorman(t *testing.T) (*doorman, *Engine) {
	d := &doorman{local: projectdir.Local{Root: t.TempDir(), Group: "shop"}}
	require.NoError(t, os.MkdirAll(d.local.Path(), 0o755))
	server := httptest.NewServer(d)
	t.Cleanup(server.Close)
	boxd, err := client.New(client.WithHost("tcp://"+server.Listener.Addr().String()), client.WithAPIVersion(client.MaxAPIVersion))
	require.NoError(t, err)
	return d, &Engine{Observer: observe.Observer{Local: d.local, Engine: boxd}}
}

func TestARepeatedStepNeverLoosensAnEntrance(t *testing.T) {
	d, e := newDoorman(t)
	for _, step := range []func(context.Context) error{e.OpenEntrance, e.CloseEntrance, e.DrainEntrance, e.CloseEntrance, e.OpenEntrance} {
		require.NoError(t, step(t.Context()))
	}
	require.Equal(t, []entrance.State{entrance.Draining, entrance.Closed, entrance.Closed, entrance.Open}, d.applied)
}

func TestClosingFailsUnlessBoxdHasDoneIt(t *testing.T) {
	d, e := newDoorman(t)
	d.fails = true
	for range 2 {
		require.ErrorContains(t, e.CloseEntrance(t.Context()), "no nftables")
	}
}

func TestAnEntranceStaysOpenWhileAJobRuns(t *testing.T) {
	for _, job := range []container.Summary{{State: container.StateRunning}, {State: container.StateCreated, Created: time.Now().Unix()}} {
		d, e := newDoorman(t)
		job.Labels = map[string]string{condition.ServiceLabel: "report"}
		d.oneOffs = []container.Summary{job}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		require.Error(t, e.CloseEntrance(ctx))
		cancel()
		require.False(t, entrance.IsClosed(d.local))

		d.Lock()
		d.oneOffs = []container.Summary{{State: container.StateExited}, {State: container.StateCreated}}
		d.Unlock()
		require.NoError(t, e.CloseEntrance(t.Context()))
	}
}
