package engine_test

import (
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// Listeners such as noded and Traefik inspect a container when an event names it.
func TestEventsFollowTheirChange(t *testing.T) {
	e := enginetest.Start(t)
	c, err := e.Create("", container.CreateRequest{Config: shell("sleep 600"), HostConfig: &container.HostConfig{NetworkMode: "none"}})
	must(t, err)
	must(t, e.Start(c))
	_, next, end := e.Events.Listen(time.Now())
	defer end()
	check := func(action events.Action, change func() error, done func(engine.Record, events.Message) bool) {
		t.Helper()
		changed := make(chan error, 1)
		go func() { changed <- change() }()
		for m := range next {
			if m.Action == action {
				if r := c.Record(); !done(r, m) {
					t.Errorf("the event %s %v came while %s was %s", action, m.Actor.Attributes, r.Name, r.Status)
				}
				break
			}
		}
		must(t, <-changed)
	}
	for round := range int64(20) {
		check(events.ActionPause, func() error { return e.Pause(c) },
			func(r engine.Record, _ events.Message) bool { return r.Status == container.StatePaused })
		check(events.ActionUnPause, func() error { return e.Unpause(c) },
			func(r engine.Record, _ events.Message) bool { return r.Status == container.StateRunning })
		limits := container.UpdateConfig{Resources: container.Resources{CPUShares: 100 + round}}
		check(events.ActionUpdate, func() error { return e.Update(c, limits) },
			func(r engine.Record, _ events.Message) bool { return r.Host.CPUShares == limits.CPUShares })
	}
	check(events.ActionRename, func() error { return e.Rename(c, "new") },
		func(r engine.Record, m events.Message) bool {
			return r.Name == "new" && m.Actor.Attributes["name"] == "new"
		})
}
