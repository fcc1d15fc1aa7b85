// Package drainer is the client of noded's local socket. The programs that interrupt services
// (boxd, updated and a rollout's turn) use it to take them out of DNS and templates first, and
// to learn whether they work afterwards. They also ask it for the node's permit.
// On a node that is in no cluster it does nothing.
// See docs/adr/0049-drains.md.
package drainer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

// Socket is served by noded, to root only.
const Socket = "/run/corebox/noded.sock"

const clusterDir = "/var/lib/corebox/cluster"

// The routes of Socket. All are POST.
const (
	CheckPath     = "/check"     // returns a []Result
	DataPath      = "/data"      // ?group=NAME&service=NAME; returns a bool
	BelongsPath   = "/belongs"   // likewise
	RedundantPath = "/redundant" // returns a Scope
	SettlePath    = "/settle"    // applies the holds; returns a Wait
	StoppingPath  = "/stopping"  // ?container=ID; returns a Wait
	DivertPath    = "/divert"    // ?group=NAME; returns a Wait
)

// The limits of noded's work on a request. A client waits somewhat longer.
const (
	CheckTimeout  = 2 * time.Minute
	SettleTimeout = 5 * time.Second
	slack         = 5 * time.Second
)

// ErrNotRunning says that nothing listens on Socket.
var ErrNotRunning = errors.New("noded is not running")

// A Client talks to the noded of the node whose files are below Root.
type Client struct{ Root string }

func (c Client) path(name string) string { return filepath.Join(c.Root, name) }

// InCluster reports whether the node has joined a cluster.
func (c Client) InCluster() bool {
	_, err := os.Stat(c.path(clusterDir + "/state.json"))
	return err == nil
}

// A Kind is what a Result is about.
type Kind string

// The kinds.
const (
	Service  Kind = "service"
	Template Kind = "template"
	Invalid  Kind = "invalid" // a file or a container's labels that noded cannot use
	Lock     Kind = "lock"
	// Container is one that runs, with or without services. It never has a problem.
	Container Kind = "container"
)

// A Result says whether a service or a template works now.
type Result struct {
	Kind Kind   `json:"kind"`
	ID   string `json:"id"` // of a service, or else a path or a container; unique within Kind
	// Version changes with the definition, and with each start of a container.
	Version string `json:"version"`
	Problem string `json:"problem,omitempty"`
	Group   string `json:"group,omitempty"` // of the Compose service that it belongs to

	// Of services only.
	Name      string `json:"name,omitempty"`
	Unit      string `json:"unit,omitempty"`
	Container bool   `json:"container,omitempty"`
	Process   bool   `json:"process,omitempty"` // it ends with a process, as a container's does
	Lock      string `json:"lock,omitempty"`    // it moves with the lock of this name
	// Presumed says that a Compose service only publishes the port, and has not asked for a check of it.
	Presumed bool `json:"presumed,omitempty"`
	// Port is zero unless the service is a TCP port of a Compose service.
	Port Port `json:"port,omitzero"`

	// Standby says of a lock that its units do not run on this node.
	Standby bool `json:"standby,omitempty"`
}

// A Port is a TCP port that a Compose service publishes.
type Port struct {
	Service  string         `json:"service"`  // in the Compose file
	Target   uint16         `json:"target"`   // in the container
	Endpoint netip.AddrPort `json:"endpoint"` // on the node
}

// Check makes noded read its files and containers again, and run every service's check.
func (c Client) Check(ctx context.Context) ([]Result, error) {
	return post[[]Result](ctx, c, CheckPath, CheckTimeout)
}

// HasData reports whether the node has the data of a deployed service. In a cluster, that takes a quorum.
func (c Client) HasData(ctx context.Context, group, service string) (bool, error) {
	return c.askAbout(ctx, DataPath, group, service)
}

// Belongs is HasData, and is also true of a deployed service that is tied to no node, such as one with per-node volumes.
func (c Client) Belongs(ctx context.Context, group, service string) (bool, error) {
	return c.askAbout(ctx, BelongsPath, group, service)
}

func (c Client) askAbout(ctx context.Context, route, group, service string) (bool, error) {
	if !c.InCluster() {
		return false, nil
	}
	return post[bool](ctx, c, route+"?"+url.Values{"group": {group}, "service": {service}}.Encode(), SettleTimeout)
}

// A Wait is how long the clients of withdrawn services still need.
type Wait struct {
	Remaining time.Duration `json:"remaining"`
	// HandingOver says that a lock of the node is still on its way to another.
	HandingOver bool `json:"handingOver,omitempty"`
}

// Stopping withdraws the services of a container until its next start, and waits for their clients.
func (c Client) Stopping(ctx context.Context, container string) error {
	return c.withdraw(ctx, StoppingPath+"?container="+url.QueryEscape(container))
}

// Divert returns when the proxies have stopped sending requests to a group's containers. They try again after a few seconds.
func (c Client) Divert(ctx context.Context, group string) error {
	return c.withdraw(ctx, DivertPath+"?group="+url.QueryEscape(group))
}

func (c Client) withdraw(ctx context.Context, path string) error {
	wait, err := post[Wait](ctx, c, path, SettleTimeout)
	if errors.Is(err, ErrNotRunning) {
		return nil // its services have expired, or are about to
	}
	if err != nil {
		return err
	}
	if !clock.Sleep(ctx, wait.Remaining) {
		return fmt.Errorf("cannot wait %v for the clients of the withdrawn services: %w", wait.Remaining.Round(time.Second), ctx.Err())
	}
	return nil
}

func post[T []Result | Scope | Wait | *Refusal | bool | string](ctx context.Context, c Client, path string, timeout time.Duration) (reply T, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout+slack)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://noded"+path, nil)
	if err != nil {
		return reply, err
	}
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", c.path(Socket))
	}}
	response, err := transport.RoundTrip(request)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED) {
		return reply, ErrNotRunning
	}
	if err != nil {
		return reply, fmt.Errorf("cannot reach noded: %w", err)
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return reply, fmt.Errorf("cannot read noded's response: %w", err)
	}
	if response.StatusCode != http.StatusOK {
		return reply, errors.New(string(bytes.TrimSpace(body)))
	}
	err = json.Unmarshal(body, &reply)
	return reply, err
}
