package engine

import (
	"bytes"
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/box/internal/deployed"
	"github.com/corebox-os/corebox/pkg/box/network"
)

// At boot, containers start before the host has its addresses and name servers. The engine does not
// wait for the network, but catches up (docs/adr/0053-containers-before-the-network.md).

// startsWithDaemon reports whether the policy of a container that does not run starts it when the
// daemon starts. As in dockerd, on-failure does so if the host's shutdown left an exit code.
func startsWithDaemon(r *Record) bool {
	if r.Status != container.StateExited {
		return r.Status == container.StateRestarting
	}
	policy := r.Host.RestartPolicy
	switch {
	case policy.IsAlways() && r.Config.Labels["io.corebox.group"] == "": // the node starts a deployed service, unless that is stopped
		return true
	case policy.IsAlways(), policy.IsUnlessStopped():
		return !r.Stopped
	case policy.IsOnFailure():
		return restarts(r, r.ExitCode)
	}
	return false
}

// startByPolicy starts a container for its restart policy. A start that fails counts as an exit,
// so the policy tries again. The caller holds work.
func (e *Engine) startByPolicy(c *Container) {
	err := e.start(c)
	if err == nil {
		return
	}
	log := e.config.Log.WithField("container", c.Record().ID)
	log.WithError(err).Error("cannot restart the container")
	if errors.Is(err, deployed.ErrNoDisk) { // the node reports that, and tries again
		return
	}
	again := false
	err = e.update(c, func(r *Record) {
		launchFailed := r.Status == container.StateExited && r.Error != ""
		if !launchFailed || e.ending.Load() {
			return
		}
		r.Stopped = false // the policy "always" overrides a stop when the daemon starts
		again = restarts(r, r.ExitCode)
		if again {
			r.Status = container.StateRestarting
		}
	})
	if err != nil {
		log.WithError(err).Error("cannot schedule another restart")
		return
	}
	if again {
		e.tasks.Go(func() { e.restartLater(c, 0) })
	}
}

// incomplete reports whether the host has yet to learn its name servers. The resolver of a
// cluster's node is listed from the start.
func (c resolvConf) incomplete() bool {
	return !slices.ContainsFunc(c.servers, func(server netip.Addr) bool { return server.String() != network.NodeResolver })
}

// earlyResolverPath is a copy of a resolv.conf that was written while the host's was incomplete.
// It is a file so that the next daemon finds it.
func (e *Engine) earlyResolverPath(id string) string {
	return filepath.Join(e.run(id), "early-resolv.conf")
}

func (e *Engine) markEarlyResolver(r *Record) error {
	if r.Host.NetworkMode.IsContainer() { // it has the other's file
		return nil
	}
	written, err := os.ReadFile(filepath.Join(e.dir(r.ID), "resolv.conf"))
	if err != nil {
		return err
	}
	return os.WriteFile(e.earlyResolverPath(r.ID), written, 0o600)
}

// completeResolver waits until the host has name servers, and then writes the container's
// resolv.conf again, unless that has been edited.
func (e *Engine) completeResolver(ctx context.Context, c *Container, written []byte) {
	for tick := time.Tick(time.Second); machineResolver().incomplete(); {
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
	}
	c.work.Lock()
	defer c.work.Unlock()
	if ctx.Err() != nil { // this run has ended
		return
	}
	r := c.Record()
	_ = os.Remove(e.earlyResolverPath(r.ID)) // or the next daemon finds the file edited
	now, err := os.ReadFile(filepath.Join(e.dir(r.ID), "resolv.conf"))
	if err != nil || !bytes.Equal(now, written) {
		return
	}
	write := e.writeResolver
	if named(e.withDNS(&r)) {
		write = e.serveNames
	}
	if err := write(&r); err != nil {
		e.config.Log.WithError(err).WithField("container", r.ID).Error("cannot give the container the host's name servers")
	}
}
