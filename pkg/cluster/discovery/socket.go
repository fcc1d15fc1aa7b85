//go:build !client

package discovery

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/drainer"
)

// serveSocket serves package noded's clients, and listens again after a failure.
func (d *daemon) serveSocket(ctx context.Context) {
	const topic = "local socket"
	defer d.Report(topic, nil)
	for ctx.Err() == nil {
		listener, err := listenAsRoot(d.Root.Path(drainer.Socket))
		d.Report(topic, err)
		if err == nil {
			d.serveRequests(ctx, listener)
		}
		clock.Sleep(ctx, 2*time.Second)
	}
}

// listenAsRoot relies on the umask of a service, which lets nobody else write, until the Chmod.
func listenAsRoot(path string) (net.Listener, error) {
	err := os.Remove(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	listener, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	return listener, nil
}

// serveRequests returns AFTER the last handler has, because a check may declare services.
func (d *daemon) serveRequests(ctx context.Context, listener net.Listener) {
	routes := http.NewServeMux()
	if d.Permits != nil {
		routes.Handle("POST "+drainer.PermitPaths, d.Permits)
	}
	routes.HandleFunc("POST "+drainer.CheckPath, func(w http.ResponseWriter, r *http.Request) {
		d.scanFiles(ctx)
		respond(w, d.check(r.Context()), nil)
	})
	routes.HandleFunc("POST "+drainer.DataPath, func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), drainer.SettleTimeout)
		defer cancel()
		has, err := d.HasData(ctx, d.Store, r.FormValue("group"), r.FormValue("service"), d.Node)
		respond(w, has, err)
	})
	routes.HandleFunc("POST "+drainer.BelongsPath, func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), drainer.SettleTimeout)
		defer cancel()
		belongs, err := d.Belongs(ctx, d.Store, r.FormValue("group"), r.FormValue("service"), d.Node)
		respond(w, belongs, err)
	})
	routes.HandleFunc("POST "+drainer.RedundantPath, func(w http.ResponseWriter, r *http.Request) {
		scope, err := d.redundant(r.Context())
		respond(w, scope, err)
	})
	routes.HandleFunc("POST "+drainer.SettlePath, func(w http.ResponseWriter, r *http.Request) {
		d.applyHolds()
		d.drains.touch()
		remaining, err := d.settle(r.Context(), "")
		respond(w, drainer.Wait{Remaining: remaining, HandingOver: d.handingOver()}, err)
	})
	routes.HandleFunc("POST "+drainer.StoppingPath, func(w http.ResponseWriter, r *http.Request) {
		container := r.FormValue("container")
		if container == "" {
			http.Error(w, "the parameter container is missing", http.StatusBadRequest)
			return
		}
		d.registerSuccessors(r.Context(), container)
		d.registrar.Stopping(container)
		remaining, err := d.settle(r.Context(), container)
		respond(w, drainer.Wait{Remaining: remaining}, err)
	})
	routes.HandleFunc("POST "+drainer.DivertPath, func(w http.ResponseWriter, r *http.Request) {
		respond(w, d.divert(r.FormValue("group")), nil)
	})
	var handlers sync.RWMutex
	server := &http.Server{
		ReadHeaderTimeout: 30 * time.Second,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			handlers.RLock()
			defer handlers.RUnlock()
			if ctx.Err() != nil {
				http.Error(w, "noded is stopping", http.StatusServiceUnavailable)
				return
			}
			routes.ServeHTTP(w, r)
		}),
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })() // Serve returns the result
	_ = server.Serve(listener)                                    // the caller listens again
	handlers.Lock()
	defer handlers.Unlock()
}

func respond[T []drainer.Result | drainer.Scope | drainer.Wait | bool](w http.ResponseWriter, reply T, err error) {
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	_ = json.NewEncoder(w).Encode(reply) // the client has gone
}
