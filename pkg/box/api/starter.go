package api

import (
	"context"
	"net"
	"net/http"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/internal/starter"
)

type connKey struct{}

// ConnContext is for http.Server. It lets the API see which unit starts a container.
func ConnContext(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, conn)
}

// noteStarter only logs a failure, so that a container also starts on a full disk.
func (a *API) noteStarter(r *http.Request, c *engine.Container) {
	conn, _ := r.Context().Value(connKey{}).(net.Conn)
	if err := a.Engine.NoteStarter(c, starter.OfPeer(conn)); err != nil {
		a.Log.WithError(err).WithField("container", c.Record().ID).Warn("cannot store which unit starts the container")
	}
}
