package workload

import (
	"cmp"
	"context"
	"time"

	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/base/cadence"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// FollowEngine calls changed after each event that concerns a group, until ctx ends. It never starts boxd.
func (w *Watch) FollowEngine(ctx context.Context, changed func()) {
	for {
		if len(projectdir.Locals(string(w.Root))) > 0 && boxconn.Runs(w.Root) {
			_ = w.withEngine(func(boxd *client.Client) error { return w.follow(ctx, boxd, changed) }) // Compare reports an engine that fails
		}
		if !cadence.Wait(ctx, 2*time.Second) {
			return
		}
	}
}

func (w *Watch) follow(ctx context.Context, boxd *client.Client, changed func()) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	filters := client.Filters{}.Add("type", "container", "network")
	filters.Add("event", "create", "start", "die", "oom", "stop", "destroy", "pause", "unpause", "health_status", "connect", "disconnect", "rename", "update")
	stream := boxd.Events(ctx, client.EventsListOptions{Filters: filters})
	w.sight.news.setFollowing(true)
	defer w.sight.news.setFollowing(false)
	changed() // AFTER subscribing, so that no change falls between
	kills := map[string]time.Time{}
	for {
		select {
		case err := <-stream.Err:
			return err
		case event := <-stream.Messages:
			w.sight.news.touch(subjectOf(event))
			if event.Type == events.ContainerEventType && event.Actor.Attributes[project.GroupLabel] == "" {
				continue
			}
			if err := w.noteExit(ctx, boxd, event, kills); err != nil {
				return err
			}
			if err := w.noteStop(event); err != nil {
				return err
			}
			changed()
		}
	}
}

// subjectOf returns the ID of the container that an event concerns, or else the ID of its network.
func subjectOf(event events.Message) string {
	if event.Type == events.NetworkEventType {
		return cmp.Or(event.Actor.Attributes["container"], event.Actor.ID)
	}
	return event.Actor.ID
}

func (w *Watch) noteStop(event events.Message) error {
	if event.Action != events.ActionStop && event.Action != events.ActionStart {
		return nil
	}
	return w.census.NoteStop(event.Actor.Attributes, event.Action == events.ActionStop)
}
