package secret

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/local"
)

const (
	maxResponse = 2 * maxBatch * MaxSize
	dialTime    = 4 * time.Second
)

// A Client asks replicas for the secrets of its node.
type Client struct {
	// TLS presents the node's certificate, and accepts only a replica as the server.
	TLS *tls.Config
	// Replicas returns the https URLs of their join ports, in the order in which to try them.
	Replicas func() []string
}

// Fetch returns the secrets that have the wanted versions, which are given by name. If some are
// missing, it returns the others together with an error.
func (c Client) Fetch(ctx context.Context, wanted map[string]string) ([]Secret, error) {
	missing := maps.Clone(wanted)
	var found []Secret
	var failures []string
	for _, replica := range c.Replicas() {
		if len(missing) == 0 {
			break
		}
		secrets, err := c.ask(ctx, replica, slices.Sorted(maps.Keys(missing)))
		for _, s := range secrets {
			version, isMissing := missing[s.Name]
			if isMissing && version == s.Version {
				found = append(found, s)
				delete(missing, s.Name)
			}
		}
		if err == nil {
			err = errors.New("it has no such version for this node")
		}
		failures = append(failures, fmt.Sprintf("%s: %v", strings.TrimPrefix(replica, "https://"), err))
	}
	if len(missing) == 0 {
		return found, nil
	}
	slices.Sort(failures) // the same text each time
	return found, fmt.Errorf("cannot get %s from a replica: %s", strings.Join(slices.Sorted(maps.Keys(missing)), ", "), strings.Join(failures, "; "))
}

func (c Client) ask(ctx context.Context, replica string, names []string) ([]Secret, error) {
	var all []Secret
	for batch := range slices.Chunk(names, maxBatch) {
		secrets, err := c.post(ctx, replica, batch)
		if err != nil {
			return all, err
		}
		all = append(all, secrets...)
	}
	return all, nil
}

func (c Client) post(ctx context.Context, replica string, names []string) ([]Secret, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*requestTime)
	defer cancel()
	body, _ := json.Marshal(names) // strings always encode
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, replica+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := local.Transport(c.TLS, dialTime).RoundTrip(request)
	if failed, ok := errors.AsType[*net.OpError](err); ok {
		return nil, failed.Err // without the address again
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	body, err = io.ReadAll(io.LimitReader(response.Body, maxResponse))
	switch {
	case err != nil:
		return nil, err
	case response.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("%.200s", bytes.TrimSpace(body))
	}
	var secrets []Secret
	if json.Unmarshal(body, &secrets) != nil { // the error may quote a value
		return nil, errors.New("cannot decode its response")
	}
	return secrets, nil
}
