package api

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/internal/starter"
	"github.com/corebox-os/corebox/pkg/model/egress"
)

type connKey struct{}

// ConnContext is for http.Server. It lets the API see which unit starts a container.
func ConnContext(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, conn)
}

// serviceOf returns the owner's service that has sent a request, or "".
func serviceOf(r *http.Request) string {
	conn, _ := r.Context().Value(connKey{}).(net.Conn)
	return starter.OfPeer(conn)
}

// keepMetadataOpen labels the container of a service that may depend on the metadata service, and returns a warning if it does so.
func (a *API) keepMetadataOpen(service string, config *container.Config) (warnings []string) {
	if config == nil || !a.Engine.KeepsMetadataOpen(service) {
		return nil
	}
	if _, isSet := config.Labels[egress.MetadataLabel]; isSet || config.Labels[egress.Label] != "" {
		return nil
	}
	labels := map[string]string{egress.MetadataLabel: "true"}
	maps.Copy(labels, config.Labels)
	config.Labels = labels
	const format = "The container can read the hoster's metadata service until the file of %s changes. Give it the label %s=false to close that, or %[2]s=true to keep it open."
	return []string{fmt.Sprintf(format, service, egress.MetadataLabel)}
}

// noteStarter only logs a failure, so that a container also starts on a full disk.
func (a *API) noteStarter(r *http.Request, c *engine.Container) {
	if err := a.Engine.NoteStarter(c, serviceOf(r)); err != nil {
		a.Log.WithError(err).WithField("container", c.Record().ID).Warn("cannot store which unit starts the container")
	}
}
