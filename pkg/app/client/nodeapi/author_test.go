package nodeapi

import (
	"context"
	"io"
	"net/http"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

type headerCatcher struct{ header http.Header }

func (c *headerCatcher) RoundTrip(r *http.Request) (*http.Response, error) {
	c.header = r.Header
	return nil, io.EOF
}

func TestOnlyAControllersRequestNamesTheCluster(t *testing.T) {
	authorOf := func(ctx context.Context) string {
		var c headerCatcher
		_, err := open(ctx, &c, registry.Node{Address: netip.MustParseAddr("127.0.0.1")}, Request{Method: http.MethodPost, Path: "/v1/upgrade"})
		require.ErrorIs(t, err, io.EOF)
		return c.header.Get(AuthorHeader)
	}
	require.Equal(t, "cluster", authorOf(events.With(t.Context(), events.Event{Role: events.Cluster})))
	require.Empty(t, authorOf(events.ForCommand(t.Context(), "upgrade", "", "")))
}
