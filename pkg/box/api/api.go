// Package api is Docker's Engine API over package engine: what the docker command, compose
// and the SDKs speak. Each area has a file; the routes of all stand in one table.
//
// The words and status codes are those of the documentation of the API's versions, which
// clients compare and show.
package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"path"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/common"
	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/box/buildkit"
	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/registry"
	"github.com/corebox-os/corebox/pkg/box/move"
)

// Versions of the API that clients may ask for.
const (
	Newest = "1.51"
	Oldest = "1.24"
)

// An API answers requests.
type API struct {
	Engine   *engine.Engine
	Registry *registry.Client
	Builds   string // folder for build contexts and the cache
	Log      *logrus.Entry

	BuildKit *buildkit.Builder // nil leaves only the classic builder

	mover move.Mover

	// RootLink is a symbolic link to the data root, or "". Responses give paths through it, so that
	// they are valid in a container that has mounted it.
	RootLink string
}

type handler func(http.ResponseWriter, *http.Request) error

func (a *API) routes() map[string]handler {
	return map[string]handler{
		"GET /_ping":   a.ping,
		"HEAD /_ping":  a.ping,
		"GET /version": a.version,
		"GET /info":    a.info,
		"GET /events":  a.events,

		"GET /system/df":              a.usage,
		"POST /auth":                  a.login,
		"GET /distribution/{path...}": a.distribution,
		"GET /images/search":          a.search,

		"POST /containers/create":            a.createContainer,
		"GET /containers/json":               a.listContainers,
		"GET /containers/{name}/json":        a.onContainer(a.inspectContainer),
		"GET /containers/{name}/{link}/json": a.onContainer(a.inspectContainer),
		"DELETE /containers/{name}/{link}":   a.removeLink,
		"GET /containers/{name}/logs":        a.onContainer(a.logs),
		"POST /containers/{name}/attach":     a.attach,
		"GET /containers/{name}/attach/ws":   a.attachWebsocket,
		"POST /containers/{name}/start":      a.startContainer,
		"POST /containers/{name}/stop":       a.halting(a.Engine.Stop),
		"POST /containers/{name}/restart":    a.halting(a.Engine.Restart),
		"POST /containers/{name}/kill":       a.killContainer,
		"POST /containers/{name}/wait":       a.onContainer(a.waitContainer),
		"POST /containers/{name}/resize":     a.resizeContainer,
		"DELETE /containers/{name}":          a.removeContainer,
		"POST /containers/{name}/pause":      a.action(a.Engine.Pause),
		"POST /containers/{name}/unpause":    a.action(a.Engine.Unpause),
		"POST /containers/{name}/rename":     a.renameContainer,
		"POST /containers/{name}/update":     a.updateContainer,
		"GET /containers/{name}/top":         a.onContainer(a.top),
		"GET /containers/{name}/stats":       a.stats,
		"HEAD /containers/{name}/archive":    a.statPath,
		"GET /containers/{name}/archive":     a.getArchive,
		"PUT /containers/{name}/archive":     a.putArchive,
		"GET /containers/{name}/export":      a.onContainer(a.export),
		"GET /containers/{name}/changes":     a.onContainer(a.changes),
		"POST /containers/prune":             a.pruneContainers,
		"POST /commit":                       a.commit,

		"POST /containers/{name}/send":   a.onContainer(a.send),
		"DELETE /containers/{name}/send": a.cancelMove,
		"POST /containers/receive":       a.receive,
		"POST /containers/freeze":        a.freeze,
		"GET /containers/entrance":       a.connections,
		"POST /containers/entrance":      a.applyEntrance,

		// These routes are not Docker's. Upgrades call them.
		"POST /containers/{name}/retire":   a.action(a.Engine.Retire),
		"POST /containers/{name}/unretire": a.action(a.Engine.Unretire),

		"POST /containers/{name}/exec": a.createExec,
		"POST /exec/{id}/start":        a.startExec,
		"POST /exec/{id}/resize":       a.resizeExec,
		"GET /exec/{id}/json":          a.inspectExec,

		"GET /networks":                    a.listNetworks,
		"GET /networks/{name}":             a.inspectNetwork,
		"POST /networks/create":            a.createNetwork,
		"POST /networks/{name}/connect":    a.connectNetwork,
		"POST /networks/{name}/disconnect": a.disconnectNetwork,
		"POST /networks/prune":             a.pruneNetworks,
		"DELETE /networks/{name}":          a.removeNetwork,

		"GET /blobs/{digest}": a.getBlob,
		"GET /images/json":    a.listImages,
		"POST /images/create": a.createImage,
		"POST /images/load":   a.loadImages,
		"GET /images/get":     a.saveImages,
		"POST /images/prune":  a.pruneImages,
		"/images/{path...}":   a.imagePath,

		"POST /build":       a.build,
		"POST /build/prune": a.pruneBuilds,

		"GET /volumes":           a.listVolumes,
		"POST /volumes/create":   a.createVolume,
		"GET /volumes/{name}":    a.inspectVolume,
		"DELETE /volumes/{name}": a.removeVolume,
		"POST /volumes/prune":    a.pruneVolumes,

		"GET /plugins": func(w http.ResponseWriter, _ *http.Request) error { return reply(w, http.StatusOK, []any{}) },
		"/plugins/{path...}": func(http.ResponseWriter, *http.Request) error {
			return errdefs.ErrNotFound.WithMessage("corebox has no plugins")
		},
		"GET /plugins/privileges": absent("plugins"),
		"POST /plugins/pull":      absent("plugins"),
		"POST /plugins/create":    absent("plugins"),

		"/swarm":              noSwarm,
		"/swarm/{path...}":    noSwarm,
		"/nodes":              noSwarm,
		"/nodes/{path...}":    noSwarm,
		"/services":           noSwarm,
		"/services/{path...}": noSwarm,
		"/tasks":              noSwarm,
		"/tasks/{path...}":    noSwarm,
		"/secrets":            noSwarm,
		"/secrets/{path...}":  noSwarm,
		"/configs":            noSwarm,
		"/configs/{path...}":  noSwarm,
		"PUT /volumes/{name}": noSwarm, // only volumes of a swarm change

		"POST /build/cancel": a.cancelBuild,
		"POST /session":      a.BuildKit.ServeSession,
		"POST /grpc":         a.BuildKit.ServeGRPC,

		"GET /containers/{name}/checkpoints":         noCheckpoints,
		"POST /containers/{name}/checkpoints":        noCheckpoints,
		"DELETE /containers/{name}/checkpoints/{id}": noCheckpoints,
	}
}

// noSwarm answers as an engine does that has joined no swarm.
func noSwarm(http.ResponseWriter, *http.Request) error {
	return errdefs.ErrUnavailable.WithMessage("This node is not a swarm manager: corebox has no swarm mode, its nodes share kvd instead")
}

func noCheckpoints(w http.ResponseWriter, r *http.Request) error {
	return absent("checkpoints in this API; box migrate --live migrates a running container")(w, r)
}

func absent(what string) handler {
	return func(http.ResponseWriter, *http.Request) error {
		return errdefs.ErrNotImplemented.WithMessage("corebox has no " + what)
	}
}

// Handler returns the API for a listener. A path may begin with a version.
func (a *API) Handler() http.Handler {
	a.mover.Engine = a.Engine
	mux := http.NewServeMux()
	for route, handle := range a.routes() {
		mux.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) {
			if err := handle(w, r); err != nil {
				a.fail(w, r, err)
			}
		})
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		a.fail(w, r, errdefs.ErrNotFound.WithMessage("page not found"))
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Api-Version", Newest)
		w.Header().Set("Ostype", "linux")
		w.Header().Set("Docker-Experimental", "false")
		w.Header().Set("Server", "corebox")
		rest, minor, err := checkVersion(r.URL.Path)
		if err != nil {
			a.fail(w, r, err)
			return
		}
		r = r.WithContext(context.WithValue(r.Context(), versionKey{}, minor))
		r.URL.Path, r.URL.RawPath = path.Clean(rest), "" // the name of a container may begin with a slash
		if strings.HasPrefix(strings.ToLower(r.Header.Get("Content-Type")), "multipart/") {
			r.Form = r.URL.Query() // or FormValue spools the body to disk, without a limit
		}
		mux.ServeHTTP(w, r)
	})
}

var versionPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^/v(\d+)\.(\d+)(/.*)$`) })

// versionKey finds the version that a client speaks in a request's context.
type versionKey struct{}

// older says whether a client speaks a version before 1.minor.
func older(r *http.Request, minor int) bool {
	spoken, ok := r.Context().Value(versionKey{}).(int)
	return ok && spoken < minor
}

// checkVersion takes the version off a path. Without one it is the newest.
func checkVersion(path string) (rest string, minor int, err error) {
	parts := versionPattern().FindStringSubmatch(path)
	if parts == nil {
		return path, minorOf(Newest), nil
	}
	minor, _ = strconv.Atoi(parts[2])
	oldest, newest := minorOf(Oldest), minorOf(Newest)
	switch {
	case parts[1] != "1" || minor > newest:
		return "", 0, errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf("client version %s.%s is too new. Maximum supported API version is %s", parts[1], parts[2], Newest))
	case minor < oldest:
		return "", 0, errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf("client version %s.%s is too old. Minimum supported API version is %s, please upgrade your client to a newer version", parts[1], parts[2], Oldest))
	}
	return parts[3], minor, nil
}

func minorOf(version string) int {
	minor, _ := strconv.Atoi(strings.TrimPrefix(version, "1."))
	return minor
}

// fail answers with an error, in the way that clients expect it.
func (a *API) fail(w http.ResponseWriter, r *http.Request, err error) {
	code := http.StatusInternalServerError
	switch {
	case errors.Is(err, http.ErrHijacked): // the client has left, and w takes no response
		return
	case errdefs.IsNotModified(err):
		w.WriteHeader(http.StatusNotModified)
		return
	case errdefs.IsNotFound(err), errors.Is(err, image.ErrNotFound):
		code = http.StatusNotFound
	case errors.Is(err, errTooLarge):
		code = http.StatusRequestEntityTooLarge
	case errdefs.IsInvalidArgument(err):
		code = http.StatusBadRequest
	case errdefs.IsConflict(err), errdefs.IsAlreadyExists(err):
		code = http.StatusConflict
	case errdefs.IsNotImplemented(err):
		code = http.StatusNotImplemented
	case errdefs.IsUnauthorized(err):
		code = http.StatusUnauthorized
	case errdefs.IsPermissionDenied(err):
		code = http.StatusForbidden
	case errdefs.IsUnavailable(err):
		code = http.StatusServiceUnavailable
	}
	log := a.Log.WithError(err).WithFields(logrus.Fields{"method": r.Method, "path": r.URL.Path})
	if code == http.StatusInternalServerError {
		log.Error("request failed")
	} else {
		log.Debug("request refused")
	}
	reply(w, code, common.ErrorResponse{Message: err.Error()})
}

func reply(w http.ResponseWriter, code int, content any) error {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	if content == nil {
		return nil
	}
	json.NewEncoder(w).Encode(content) // fails when the client has gone
	return nil
}

// read reads the JSON that a request brings, if it brings any.
func read(r *http.Request, into any) error {
	kind := r.Header.Get("Content-Type")
	if r.ContentLength == 0 && kind == "" {
		return nil
	}
	if media, _, err := mime.ParseMediaType(kind); err != nil {
		return invalid("malformed Content-Type header (%s): %v", kind, err)
	} else if media != "application/json" {
		return invalid("unsupported Content-Type header (%s): must be 'application/json'", kind)
	}
	if r.ContentLength == 0 {
		return nil
	}
	data, err := io.ReadAll(http.MaxBytesReader(nil, r.Body, MaxBody))
	if errors.As(err, new(*http.MaxBytesError)) {
		return errTooLarge
	}
	body := json.NewDecoder(bytes.NewReader(data))
	if err := cmp.Or(err, body.Decode(into)); err != nil {
		return invalid("invalid JSON: %v", err)
	}
	if body.More() {
		return invalid("unexpected content after JSON")
	}
	return nil
}

// flag reads a parameter that is set unless it is missing, 0, no, false or none.
func flag(r *http.Request, name string) bool {
	switch strings.ToLower(strings.TrimSpace(r.FormValue(name))) {
	case "", "0", "no", "false", "none":
		return false
	}
	return true
}

// flusher sends what is written at once.
type flusher struct {
	http.ResponseWriter
	control *http.ResponseController
}

func flushed(w http.ResponseWriter) flusher { return flusher{w, http.NewResponseController(w)} }

func (f flusher) Write(b []byte) (int, error) {
	n, err := f.ResponseWriter.Write(b)
	if err == nil {
		err = f.control.Flush()
	}
	return n, err
}
