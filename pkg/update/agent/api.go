package agent

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/update/control"
)

type privilegedKey struct{}

// serve starts the API of package control. Everybody may read; commands need the daemon's UID.
func (a *agent) serve() (stop func(), err error) {
	listener, err := a.listen()
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/status", a.getStatus)
	mux.HandleFunc("GET /v1/watch", a.watch)
	mux.HandleFunc("GET /v1/history", a.getHistory)
	mux.HandleFunc("GET /metrics", a.board.metrics)
	mux.HandleFunc("POST /v1/command", a.postCommand)
	counted := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("passive") != "true" {
			a.activity.add(1)
			defer a.activity.add(-1)
		}
		mux.ServeHTTP(w, r)
	})
	return start(&http.Server{Handler: counted, ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
		a.activity.add(0)
		return context.WithValue(ctx, privilegedKey{}, privileged(conn.(*net.UnixConn)))
	}}, listener), nil
}

func (a *agent) listen() (net.Listener, error) {
	if a.Listener != nil {
		return a.Listener, nil
	}
	if err := os.RemoveAll(a.Socket); err != nil { // stale, since this process has locked Dir
		return nil, err
	}
	listener, err := net.Listen("unix", a.Socket)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(a.Socket, 0o666); err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	return listener, nil
}

func start(server *http.Server, listener net.Listener) (stop func()) {
	server.ReadHeaderTimeout, server.IdleTimeout, server.MaxHeaderBytes = time.Minute, time.Minute, 16<<10
	done := make(chan error, 1)
	go func() { done <- server.Serve(listener) }()
	return func() {
		_ = server.Close()
		<-done //nolint:errcheck // http.ErrServerClosed
	}
}

func privileged(conn *net.UnixConn) (ok bool) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return false
	}
	err = raw.Control(func(fd uintptr) {
		peer, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
		ok = err == nil && int(peer.Uid) == os.Getuid()
	})
	return ok && err == nil
}

// wake makes a waiting loop read the configuration and the disk again.
func (a *agent) wake(ctx context.Context) {
	published := make(chan struct{})
	select {
	case a.refresh <- published:
		select {
		case <-published:
		case <-ctx.Done():
		}
	case <-time.After(200 * time.Millisecond): // it is in the middle of a step
	}
}

func respond[T control.Status | []control.Event](w http.ResponseWriter, value T) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(value) // fails only if the client has gone
}

func (a *agent) getStatus(w http.ResponseWriter, r *http.Request) {
	a.wake(r.Context())
	status, _, _ := a.board.read()
	respond(w, status)
}

func (a *agent) getHistory(w http.ResponseWriter, _ *http.Request) {
	_, history, _ := a.board.read()
	respond(w, append([]control.Event{}, history...))
}

func (a *agent) watch(w http.ResponseWriter, r *http.Request) {
	a.wake(r.Context())
	for {
		status, _, changed := a.board.read()
		respond(w, status)
		if http.NewResponseController(w).Flush() != nil {
			return
		}
		select {
		case <-changed:
		case <-r.Context().Done():
			return
		}
	}
}

func (a *agent) postCommand(w http.ResponseWriter, r *http.Request) {
	if ok, _ := r.Context().Value(privilegedKey{}).(bool); !ok {
		http.Error(w, "permission denied: run this as root, with 'sudo updatectl ...'", http.StatusForbidden)
		return
	}
	var command control.Command
	decoder := json.NewDecoder(http.MaxBytesReader(w, r.Body, 16<<10))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&command); err != nil {
		http.Error(w, "cannot read the command: "+err.Error(), http.StatusBadRequest)
		return
	}
	if err := a.submit(r.Context(), command); err != nil {
		w.Header().Set(errcode.Header, string(errcode.Of(err)))
		http.Error(w, printable(err.Error()), http.StatusConflict)
		return
	}
	status, _, _ := a.board.read()
	respond(w, status)
}
