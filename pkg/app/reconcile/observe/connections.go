package observe

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/corebox-os/corebox/pkg/box/entrance"
)

// This file asks boxd where the project's containers connect to.

// CallEntrance sends boxd a request for the project's entrance.Route, and returns the body of the response.
func (o Observer) CallEntrance(ctx context.Context, method string) ([]byte, error) {
	return o.Call(ctx, method, entrance.Route+"?group="+url.QueryEscape(o.Local.Group))
}

// Call is for the routes of boxd that Docker's client does not know.
func (o Observer) Call(ctx context.Context, method, path string) ([]byte, error) {
	const longest = 1 << 20 // bytes
	request, err := http.NewRequestWithContext(ctx, method, "http://boxd"+path, nil)
	if err != nil {
		return nil, err
	}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return o.Engine.Dialer()(ctx) }
	response, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	body, err := io.ReadAll(io.LimitReader(response.Body, longest))
	if response.StatusCode != http.StatusOK && response.StatusCode != http.StatusNoContent {
		return nil, fmt.Errorf("boxd has responded with %.4096s", strings.TrimSpace(string(body)))
	}
	return body, err
}

func (o Observer) connections(ctx context.Context) (c entrance.Connections, err error) {
	body, err := o.CallEntrance(ctx, http.MethodGet)
	if err == nil {
		err = json.Unmarshal(body, &c)
	}
	if err != nil {
		return c, fmt.Errorf("cannot tell which servers the application has connected to: %w", err)
	}
	return c, nil
}

// Contacts returns the servers outside the project to which its containers have connected since its entrance was closed,
// also if those containers are gone. The old version's connections count too, once it has started again.
func (o Observer) Contacts(ctx context.Context) (entrance.Contacts, error) {
	c, err := o.connections(ctx)
	return c.WhileClosed, err
}

// findDatabases is for a preview. An error leaves the fact empty, which proves nothing anyway: a service may not have connected yet.
func (o Observer) findDatabases(ctx context.Context, v observation) {
	if !v.Preview || len(v.Containers) == 0 {
		return
	}
	known, _ := o.connections(ctx)
	v.Entrance.Databases = map[string][]netip.AddrPort{}
	for _, use := range known.Databases {
		if c := v.Containers.Find(use.Container); c != nil { // another definition may use other servers
			v.Entrance.Databases[c.Service] = append(v.Entrance.Databases[c.Service], use.Address)
		}
	}
}
