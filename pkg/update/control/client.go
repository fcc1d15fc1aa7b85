package control

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/live"
)

// ErrNotRunning means that nothing listens on the socket.
var ErrNotRunning = errors.New("updated is not running; see 'systemctl status updated'")

// ErrDelta is part of Status.Error after the delta of a bundle has failed. The full payload may still work.
var ErrDelta = errors.New("cannot apply the delta")

// A Client talks to the daemon.
type Client struct{ Socket string }

// Status returns the current status.
func (c Client) Status(ctx context.Context) (s Status, err error) {
	err = c.call(ctx, http.MethodGet, "status", nil, func(d *json.Decoder) error { return d.Decode(&s) })
	return s, err
}

// History returns the recorded events, oldest first.
func (c Client) History(ctx context.Context) (events []Event, err error) {
	err = c.call(ctx, http.MethodGet, "history", nil, func(d *json.Decoder) error { return d.Decode(&events) })
	return events, err
}

// Do returns once the daemon has accepted and recorded a command. Watch shows the rest.
func (c Client) Do(ctx context.Context, command Command) (s Status, err error) {
	body, err := json.Marshal(command)
	if err != nil {
		return s, err
	}
	err = c.call(ctx, http.MethodPost, "command", body, func(d *json.Decoder) error { return d.Decode(&s) })
	return s, err
}

// Watch calls more with the current status and then at changes, until it returns false.
func (c Client) Watch(ctx context.Context, more func(Status) bool) error {
	return c.call(ctx, http.MethodGet, "watch", nil, func(d *json.Decoder) error {
		for {
			var s Status
			if err := d.Decode(&s); err != nil || !more(s) {
				return err
			}
		}
	})
}

func (c Client) call(ctx context.Context, method, route string, body []byte, read func(*json.Decoder) error) error {
	request, err := http.NewRequestWithContext(ctx, method, "http://updated/v1/"+route, bytes.NewReader(body))
	if err != nil {
		return err
	}
	transport := http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "unix", c.Socket)
		if err != nil && live.Active() {
			return nil, errors.New("a live node does not update; boot a newer image, or run 'corebox install'")
		} else if err != nil {
			return nil, ErrNotRunning
		}
		return conn, nil
	}}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("cannot reach %s: %w", c.Socket, err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		text, err := io.ReadAll(response.Body)
		return errors.Join(errors.New(strings.TrimSpace(string(text))), err)
	}
	if err := read(json.NewDecoder(response.Body)); err != nil {
		return fmt.Errorf("lost the connection to updated: %w", err)
	}
	return nil
}
