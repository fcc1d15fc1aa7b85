// Package blobstore keeps the built images of Compose groups on the replicas, as files that are named by
// their digests. It is also the client of all that a replica serves for groups. Package blobserver decides who may ask.
// The Store runs in a replica's noded, for the blob server. The catalog on the workstation and the follower on each node are the clients.
package blobstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// The paths of a replica are Path + GROUP/KIND/ID, on layout.JoinPort.
const (
	Path        = "/v1/groups/"
	Definitions = "parts"
	Blobs       = "blobs"
	// Bundles has the files of the operating system's release, whatever the group.
	Bundles = "bundles"
	// Backups, with no ID, has the project.Backup that the group's services inherit, with its credentials.
	Backups = "backups"
)

// Dir has GROUP/DIGEST for each file of a built image, on a replica.
const Dir = project.BlobDir

// ErrAbsent says that a replica does not have a file, or does not know a path.
var ErrAbsent = errors.New("it does not have it")

var errBusy = errors.New("it is busy, or has no quorum")

// MaxWanted is the most bytes that a Wanted or a Gathered may have.
const MaxWanted = 4 << 20

func blobPath(group, digest string) string { return group + "/" + Blobs + "/" + digest }

// A Refusal is why a replica has denied a request.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// Replicas is the client.
type Replicas struct {
	Access    local.Access
	Addresses map[string]netip.Addr // by name
}

// ReplicasOf returns the client that a node has with one of its certificates.
func ReplicasOf(root local.Root, file string) (Replicas, error) {
	state, err := root.State()
	return Replicas{root.Access(file), state.Replicas}, err
}

// Request returns the body of a successful response. path is GROUP/KIND/ID.
func (r Replicas) Request(ctx context.Context, replica, method, path string, body io.Reader) (io.ReadCloser, error) {
	request, err := r.newRequest(ctx, replica, method, path, body)
	if err != nil {
		return nil, err
	}
	return r.send(request)
}

func (r Replicas) newRequest(ctx context.Context, replica, method, path string, body io.Reader) (*http.Request, error) {
	return http.NewRequestWithContext(ctx, method, local.URL(r.Addresses[replica], layout.JoinPort)+Path+path, body)
}

func (r Replicas) send(request *http.Request) (io.ReadCloser, error) {
	return roundTrip(r.Access.Transport(r.Access.TLS(), 4*time.Second), request)
}

// roundTrip returns the body of a successful response.
func roundTrip(transport *http.Transport, request *http.Request) (io.ReadCloser, error) {
	transport.TLSHandshakeTimeout = 20 * time.Second
	transport.ResponseHeaderTimeout = time.Minute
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
		return nil, ErrAbsent
	case http.StatusServiceUnavailable:
		return nil, errBusy
	}
	reason, _ := io.ReadAll(io.LimitReader(response.Body, 500)) // the status says enough
	if response.StatusCode == http.StatusForbidden {
		return nil, Refusal(bytes.TrimSpace(reason))
	}
	return nil, errcode.Code(response.Header.Get(errcode.Header)).Received(fmt.Sprintf("%s: %s", response.Status, bytes.TrimSpace(reason)))
}

// Open downloads from any replica that has the file. It waits for a replica that is busy.
func (r Replicas) Open(ctx context.Context, path string) (io.ReadCloser, error) {
	names := slices.Collect(maps.Keys(r.Addresses))
	rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	for {
		var failures []string
		busy := false
		for _, name := range names {
			body, err := r.Request(ctx, name, http.MethodGet, path, nil)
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

// WithFiles returns a service with the files of its archive, and their contents in one piece.
func (r Replicas) WithFiles(ctx context.Context, group string, s project.Service) (project.Service, []byte, error) {
	if s.Archive == nil {
		return s, nil, nil
	}
	body, err := r.Open(ctx, group+"/"+Blobs+"/"+s.Archive.Digest)
	if err != nil {
		return s, nil, err
	}
	defer func() { _ = body.Close() }() // it was only read
	contents, err := project.Extract(body)
	if err != nil {
		return s, nil, err
	}
	s, err = s.WithContents(contents)
	return s, contents, err
}
