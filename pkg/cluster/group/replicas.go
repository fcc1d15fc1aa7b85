package group

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/internal/clock"
	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

var (
	errAbsent = errors.New("it does not have it")
	errBusy   = errors.New("it is busy, or has no quorum")
)

// replicas is the client of the Depots.
type replicas struct {
	access    local.Access
	addresses map[string]netip.Addr // by name
}

// replicasOf returns the client that a node has with one of its certificates.
func replicasOf(root local.Root, file string) (replicas, error) {
	state, err := root.State()
	return replicas{root.Access(file), state.Replicas}, err
}

// request returns the body of a successful response. path is GROUP/KIND/ID.
func (r replicas) request(ctx context.Context, replica, method, path string, body io.Reader) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, method, local.URL(r.addresses[replica], layout.JoinPort)+depotPath+path, body)
	if err != nil {
		return nil, err
	}
	// No proxy, and no redirect.
	transport := &http.Transport{
		TLSClientConfig: r.access.TLS(), DisableKeepAlives: true, DialContext: (&net.Dialer{Timeout: 4 * time.Second}).DialContext,
		TLSHandshakeTimeout: 20 * time.Second, ResponseHeaderTimeout: time.Minute,
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	switch response.StatusCode {
	case http.StatusNotFound:
		return nil, errAbsent
	case http.StatusServiceUnavailable:
		return nil, errBusy
	}
	reason, _ := io.ReadAll(io.LimitReader(response.Body, 500)) // the status says enough
	return nil, fmt.Errorf("%s: %s", response.Status, bytes.TrimSpace(reason))
}

// open downloads from any replica that has the file. It waits for one that is busy.
func (r replicas) open(ctx context.Context, path string) (io.ReadCloser, error) {
	names := slices.Collect(maps.Keys(r.addresses))
	rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	for {
		var failures []string
		busy := false
		for _, name := range names {
			body, err := r.request(ctx, name, http.MethodGet, path, nil)
			if err == nil {
				return body, nil
			}
			busy = busy || errors.Is(err, errBusy)
			failures = append(failures, fmt.Sprintf("%s: %v", name, err))
		}
		if !busy || !clock.Sleep(ctx, time.Second) {
			slices.Sort(failures)
			return nil, fmt.Errorf("no replica gives it: %s", strings.Join(failures, "; "))
		}
	}
}

// upload sends a blob to a replica that lacks it.
func (r replicas) upload(ctx context.Context, replica, path string, blob *io.SectionReader) error {
	for {
		body, err := r.request(ctx, replica, http.MethodHead, path, nil)
		if errors.Is(err, errAbsent) {
			body, err = r.request(ctx, replica, http.MethodPut, path, io.NewSectionReader(blob, 0, blob.Size()))
		}
		if err == nil {
			return body.Close()
		}
		if !errors.Is(err, errBusy) || !clock.Sleep(ctx, time.Second) {
			return err
		}
	}
}

// uploadImages gives the built images to the replicas. A majority must have them, as of a key;
// the others copy them later.
func (c *Catalog) uploadImages(ctx context.Context, p *parts) error {
	if len(p.blobs) == 0 {
		return nil
	}
	all := replicas{c.Access, map[string]netip.Addr{}}
	for name, n := range c.nodes {
		if n.Replica {
			all.addresses[name] = n.Address
		}
	}
	var failures []string
	for _, name := range slices.Sorted(maps.Keys(all.addresses)) {
		for digest, blob := range p.blobs {
			if err := all.upload(ctx, name, p.group+"/"+blobsKind+"/"+digest, blob); err != nil {
				failures = append(failures, fmt.Sprintf("%s: %v", name, err))
				break
			}
		}
	}
	if 2*len(failures) >= len(all.addresses) {
		return fmt.Errorf("cannot send the built images to a majority of the replicas, on port %d: %s", layout.JoinPort, strings.Join(failures, "; "))
	}
	return nil
}
