// Package boxwatch follows the running containers through the Docker API.
package boxwatch

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/probe"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/privateport"
	"github.com/corebox-os/corebox/pkg/model/service"
)

const (
	requestTimeout = 30 * time.Second
	resync         = 2 * time.Minute // the engine drops the events of a listener that falls behind
)

// A Watcher knows the containers as the engine last described them. It forgets nothing while
// the engine is down, because containers outlive it.
type Watcher struct {
	client  *client.Client
	reloads chan chan struct{} // follow closes each when it has read all containers again

	mu         sync.Mutex
	connected  bool
	containers map[string]known // by ID
}

type known struct {
	service.Container
	condition condition.Condition
}

// New returns a watcher of the node's engine. It does not connect yet.
func New(root local.Root) (*Watcher, error) {
	c, err := boxconn.Client(root)
	return &Watcher{client: c, reloads: make(chan chan struct{}), containers: map[string]known{}}, err
}

// Run connects to the engine, again after each failure, until ctx ends. It calls changed with
// the running containers after each change.
func (w *Watcher) Run(ctx context.Context, log *logrus.Entry, changed func([]service.Container)) {
	for {
		err := w.follow(ctx, changed)
		_ = w.client.Close() // idle connections
		w.mu.Lock()
		was := w.connected
		w.connected = false
		w.mu.Unlock()
		if was && ctx.Err() == nil {
			log.WithError(err).Info("lost the connection to boxd; its containers stay registered")
		}
		if !clock.Sleep(ctx, time.Second) {
			return
		}
	}
}

func (w *Watcher) follow(ctx context.Context, changed func([]service.Container)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	filters := client.Filters{}.Add("type", "container").Add("event", "start", "die", "destroy", "pause", "unpause", "rename", "health_status")
	stream := w.client.Events(ctx, client.EventsListOptions{Filters: filters})
	if len(stream.Err) > 0 {
		return <-stream.Err
	}
	if err := w.load(ctx); err != nil { // AFTER subscribing, so that no change falls between
		return err
	}
	tick := time.NewTicker(resync)
	defer tick.Stop()
	for {
		changed(w.List())
		select {
		case <-tick.C:
			if err := w.load(ctx); err != nil {
				return err
			}
		case done := <-w.reloads:
			if err := w.load(ctx); err != nil {
				return err
			}
			changed(w.List())
			close(done)
		case err := <-stream.Err:
			return err
		case event := <-stream.Messages:
			if err := w.refresh(ctx, event.Actor.ID); err != nil {
				return err
			}
		}
	}
}

// Reload returns after Run has read the containers again and passed them on. It returns false
// if the engine is not connected.
func (w *Watcher) Reload(ctx context.Context) bool {
	done := make(chan struct{})
	request := w.reloads
	for w.isConnected() && ctx.Err() == nil {
		select {
		case request <- done:
			request = nil
		case <-done:
			return true
		case <-time.After(100 * time.Millisecond):
		}
	}
	return false
}

func (w *Watcher) load(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	running, err := w.client.ContainerList(limited, client.ContainerListOptions{})
	if err != nil {
		return err
	}
	w.mu.Lock()
	ids := slices.Collect(maps.Keys(w.containers))
	w.mu.Unlock()
	for _, c := range running.Items {
		ids = append(ids, c.ID)
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if err := w.refresh(ctx, id); err != nil {
			return err
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.connected = true
	return nil
}

func (w *Watcher) refresh(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	result, err := w.client.ContainerInspect(ctx, id, client.ContainerInspectOptions{})
	if err != nil && !errdefs.IsNotFound(err) {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.containers, id)
	// Pods have Kubernetes' own discovery.
	if c := result.Container; err == nil && c.State != nil && condition.Of(c.State).Runs() && !strings.HasPrefix(c.Name, "/k8s_") {
		w.containers[id] = describe(c)
	}
	return nil
}

func describe(c container.InspectResponse) known {
	k := known{Container: service.Container{Run: service.Run{ID: c.ID, Started: c.State.StartedAt}, Name: strings.TrimPrefix(c.Name, "/")}}
	k.Process, _ = probe.Identify(c.State.Pid) // if it has exited, an event follows
	k.condition = condition.Of(c.State)
	if c.Config != nil {
		k.Labels = c.Config.Labels
		k.HasCheck = c.Config.Healthcheck != nil && len(c.Config.Healthcheck.Test) > 1
	}
	if k.HasCheck && c.State.Health == nil {
		k.condition = condition.Starting
	}
	k.HostNetwork = c.HostConfig != nil && c.HostConfig.NetworkMode.IsHost()
	if c.NetworkSettings == nil {
		return k
	}
	for port, bindings := range c.NetworkSettings.Ports {
		for _, b := range bindings {
			if b.HostIP == privateport.Address() { // the nodes reach it on every address
				b.HostIP = netip.IPv4Unspecified()
			}
			if number, err := strconv.ParseUint(b.HostPort, 10, 16); err == nil {
				k.Bindings = append(k.Bindings, service.Binding{Port: port.Num(), Protocol: service.Protocol(port.Proto()), Host: netip.AddrPortFrom(b.HostIP, uint16(number))})
			}
		}
	}
	return k
}

// List returns the running containers.
func (w *Watcher) List() []service.Container {
	w.mu.Lock()
	defer w.mu.Unlock()
	return lists.Map(slices.Sorted(maps.Keys(w.containers)), func(id string) service.Container { return w.containers[id].Container })
}
