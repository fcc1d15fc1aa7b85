package api

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"

	"github.com/corebox-os/corebox/pkg/box/engine"
)

// pathStat is how a client hears what a path of a container is.
func pathStat(w http.ResponseWriter, s container.PathStat) {
	if data, err := json.Marshal(s); err == nil {
		w.Header().Set("X-Docker-Container-Path-Stat", base64.StdEncoding.EncodeToString(data))
	}
}

func asked(r *http.Request) (string, error) {
	path := r.FormValue("path")
	if path == "" {
		return "", invalid("bad parameter: path cannot be empty")
	}
	return path, nil
}

func (a *API) statPath(w http.ResponseWriter, r *http.Request) error {
	path, err := asked(r)
	if err != nil {
		return err
	}
	return a.named(r, func(c *engine.Container) error {
		s, err := a.Engine.Stat(c, path)
		if err == nil {
			pathStat(w, s)
		}
		return missing(r, path, err)
	})
}

func (a *API) getArchive(w http.ResponseWriter, r *http.Request) error {
	path, err := asked(r)
	if err != nil {
		return err
	}
	return a.named(r, func(c *engine.Container) error {
		begun := false
		err := a.Engine.CopyFrom(c, path, func(s container.PathStat) {
			begun = true
			pathStat(w, s)
			w.Header().Set("Content-Type", "application/x-tar")
		}, w)
		return a.late(a.tell(c, events.ActionArchivePath, nil, missing(r, path, err)), begun)
	})
}

// missing says which file is not there, in which container: by the names that the client used.
func missing(r *http.Request, path string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return errdefs.ErrNotFound.WithMessage(fmt.Sprintf("Could not find the file %s in container %s", path, r.PathValue("name")))
	}
	return err
}

// late returns an error only if the answer has not begun. Otherwise the client sees that the
// answer breaks off.
func (a *API) late(err error, begun bool) error {
	if err == nil || !begun {
		return err
	}
	a.Log.WithError(err).Warn("a response was interrupted")
	panic(http.ErrAbortHandler)
}

func (a *API) putArchive(w http.ResponseWriter, r *http.Request) error {
	path, err := asked(r)
	if err != nil {
		return err
	}
	return a.named(r, func(c *engine.Container) error {
		how := engine.Copy{KeepKinds: flag(r, "noOverwriteDirNonDir"), Own: flag(r, "copyUIDGID")}
		return a.tell(c, events.ActionExtractToDir, nil, missing(r, path, a.Engine.CopyTo(c, path, how, r.Body)))
	})
}

func (a *API) export(w http.ResponseWriter, r *http.Request, c *engine.Container) error {
	w.Header().Set("Content-Type", "application/x-tar")
	return a.late(a.tell(c, events.ActionExport, nil, a.Engine.Export(c, w)), true)
}

func (a *API) changes(w http.ResponseWriter, r *http.Request, c *engine.Container) error {
	list, err := a.Engine.Changes(c)
	if err != nil {
		return err
	}
	return reply(w, http.StatusOK, list)
}
