package engine

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/moby/moby/api/types/container"

	group "github.com/corebox-os/corebox/pkg/model/project"
)

// leastGrace is what a container has after hooks that took all of its stop timeout, as in Kubernetes.
const leastGrace = 2 * time.Second

// preStop runs the hooks of a group's container, and returns what is left of its stop timeout. They get no time of their own,
// because units and locks count on that timeout. No hook prevents the stop. The caller holds work.
func (e *Engine) preStop(c *Container, timeout time.Duration) time.Duration {
	r := c.Record()
	hooks := r.Host.Annotations[group.PreStopAnnotation]
	if hooks == "" || timeout == 0 {
		return timeout
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(e.ctx, timeout)
	defer cancel()
	go c.cancelIfUrgent(ctx, cancel)
	if err := e.runHooks(ctx, c, hooks); err != nil {
		e.config.Log.WithError(err).WithField("container", r.Name).Warn("a pre_stop hook has failed")
	}
	return max(timeout-time.Since(began), min(timeout, leastGrace))
}

// runHooks leaves a hook that outlasts ctx to end with its container.
func (e *Engine) runHooks(ctx context.Context, c *Container, text string) error {
	var hooks []container.ExecCreateRequest
	if err := json.Unmarshal([]byte(text), &hooks); err != nil {
		return err
	}
	for _, hook := range hooks {
		x, err := e.Exec(c, hook)
		if err != nil {
			return err
		}
		if _, err := e.ExecStart(ctx, x, true); err != nil {
			return err
		}
		select {
		case <-x.Done():
		case <-ctx.Done():
			return ctx.Err()
		}
		if _, code := x.State(); *code != 0 {
			return fmt.Errorf("it has exited with %d", *code)
		}
	}
	return nil
}
