package api

import (
	"errors"
	"net/http"
	"strings"

	"github.com/moby/moby/api/types/events"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image"
)

func (a *API) removeImage(w http.ResponseWriter, r *http.Request, what string) error {
	if _, err := a.findFor(r, what); err != nil && !errors.Is(err, image.ErrUnreadable) {
		return err
	}
	report, err := a.Engine.RemoveImage(what, engine.ImageRemoval{Force: flag(r, "force"), KeepParents: flag(r, "noprune")})
	if err != nil {
		return err
	}
	return reply(w, http.StatusOK, report)
}

// repositoryOf returns a stored name without its tag or digest.
func repositoryOf(name string) string {
	repository, _, _ := strings.Cut(name[:strings.LastIndexByte(name, ':')], "@")
	return repository
}

func (a *API) pruneImages(w http.ResponseWriter, r *http.Request) error {
	wanted, err := parseFilters(r, "dangling", "label", "label!", "until")
	if err != nil {
		return err
	}
	dangling, given, err := wanted.flag("dangling")
	if err != nil {
		return err
	}
	until, err := wanted.until()
	if err != nil {
		return err
	}
	onlyDangling := dangling || !given
	report, err := a.Engine.PruneImages(func(i *image.Image) bool {
		if onlyDangling && len(i.Names) > 0 {
			return false
		}
		oldEnough := until.IsZero() || !i.Config.Created.IsZero() && before(i.Config.Created.Time, until)
		return oldEnough && wanted.labels(i.Config.Config.Labels)
	})
	if err != nil {
		return err
	}
	a.tellPrune(events.ImageEventType, report.SpaceReclaimed)
	return reply(w, http.StatusOK, report)
}
