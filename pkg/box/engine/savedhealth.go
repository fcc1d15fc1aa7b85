package engine

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"time"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
)

// healthPath keeps a container's health for the next daemon. It goes with the run.
func (e *Engine) healthPath(id string) string { return filepath.Join(e.run(id), "health.json") }

// savedHealth returns the health that an earlier daemon saw in this run, or "starting".
func (e *Engine) savedHealth(id string) *container.Health {
	var h container.Health
	if jsonfile.Read(e.healthPath(id), &h) != nil || h.Status == "" {
		return &container.Health{Status: container.Starting}
	}
	return &h
}

// saveHealth is setHealth that also writes the file, unless the run that ctx belongs to has ended.
// It holds mu, so the run's directory is not removed meanwhile.
func (e *Engine) saveHealth(ctx context.Context, c *Container, h *container.Health) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	c.health = h
	c.tell()
	data, err := json.Marshal(h)
	if err == nil {
		err = os.WriteFile(e.healthPath(c.record.ID), data, 0o600) // a torn file reads as "starting"
	}
	if err != nil {
		e.config.Log.WithError(err).WithField("container", c.record.ID).Warn("cannot save the container's health")
	}
}

// sinceLastProbe returns how much of the interval has passed without a daemon.
func sinceLastProbe(h *container.Health) time.Duration {
	if len(h.Log) == 0 {
		return 0
	}
	return max(0, time.Since(h.Log[len(h.Log)-1].End))
}
