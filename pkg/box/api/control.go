package api

import (
	"encoding/json"
	"net/http"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/spec"
)

func (a *API) renameContainer(w http.ResponseWriter, r *http.Request) error {
	if r.FormValue("name") == "" {
		return invalid("Neither old nor new names may be empty")
	}
	return a.done(w, r, func(c *engine.Container) error { return a.Engine.Rename(c, r.FormValue("name")) })
}

func (a *API) updateContainer(w http.ResponseWriter, r *http.Request) error {
	var ask container.UpdateConfig
	raw, err := readRaw(r, &ask)
	if err != nil {
		return err
	}
	if older(r, 40) { // such clients always send 0, which would lift the limit
		ask.PidsLimit = nil
	}
	return a.named(r, func(c *engine.Container) error {
		if err := a.Engine.Update(c, ask); err != nil {
			return err
		}
		warnings := append([]string{}, spec.NotUpdated(&ask.Resources)...)
		for _, name := range setFields(raw) {
			if !hasField[container.UpdateConfig](name) {
				warnings = append(warnings, name+" is ignored: it cannot be updated")
			}
		}
		return reply(w, http.StatusOK, container.UpdateResponse{Warnings: warnings})
	})
}

func (a *API) top(w http.ResponseWriter, r *http.Request, c *engine.Container) error {
	top, err := a.Engine.Top(c, r.FormValue("ps_args"))
	if a.tell(c, events.ActionTop, nil, err) != nil {
		return err
	}
	return reply(w, http.StatusOK, top)
}

// stats tells what a container uses, every second or once. Clients compute percentages from
// two readings, so the first answer has an older one beside it.
func (a *API) stats(w http.ResponseWriter, r *http.Request) error {
	stream, oneShot := r.FormValue("stream") == "" || flag(r, "stream"), flag(r, "one-shot")
	return a.named(r, func(c *engine.Container) error {
		before, err := a.Engine.Stats(c)
		if err != nil {
			return err
		}
		w.Header().Set("Content-Type", "application/json")
		out := json.NewEncoder(flushed(w))
		if !stream && oneShot || !stream && before.CPUStats.SystemUsage == 0 {
			return out.Encode(before)
		}
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		if stream {
			out.Encode(before)
		}
		for {
			select {
			case <-tick.C:
			case <-r.Context().Done():
				return nil
			}
			now, err := a.Engine.Stats(c)
			if err != nil {
				return nil // it ended just now
			}
			now.PreRead, now.PreCPUStats = before.Read, before.CPUStats
			if err := out.Encode(now); err != nil || !stream {
				return nil
			}
			before = now
		}
	})
}

func (a *API) pruneContainers(w http.ResponseWriter, r *http.Request) error {
	wanted, err := parseFilters(r, "label", "label!", "until")
	if err != nil {
		return err
	}
	until, err := wanted.until()
	if err != nil {
		return err
	}
	report, err := a.Engine.PruneContainers(func(r *engine.Record) bool { return wanted.labels(r.Config.Labels) && before(r.Created, until) })
	if err != nil {
		return err
	}
	a.tellPrune(events.ContainerEventType, report.SpaceReclaimed)
	return reply(w, http.StatusOK, report)
}

func (a *API) removeLink(w http.ResponseWriter, r *http.Request) error {
	c, err := a.Engine.Find(r.PathValue("name"))
	if err != nil {
		return err
	}
	if !flag(r, "link") {
		return invalid("that is the name of a link: use --link, or the container's own name")
	}
	return noContent(w, a.Engine.Unlink(c, r.PathValue("link")))
}
