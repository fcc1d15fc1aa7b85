package peer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// What every request between members says first.
const (
	headCluster = "X-Etcd-Cluster-Id"
	headFrom    = "X-Server-From"
	headNew     = "X-Server-New"
	headURLs    = "X-Peerurls"
	headCode    = "X-Grpc-Code" // in an answer that is an error for a client
)

// Hex writes an id as people know it.
func Hex(id uint64) string { return strconv.FormatUint(id, 16) }

// ErrUnknown says that there is no such member, or not yet.
var ErrUnknown = errors.New("no such member")

// Call asks a member: request goes out as JSON, the answer is decoded into response. An
// error with a gRPC status comes back as such.
func (n *Network) Call(ctx context.Context, id uint64, path string, request, response any) error {
	data, err := json.Marshal(request)
	if err != nil {
		return fmt.Errorf("cannot encode a request for a member: %w", err)
	}
	body, err := n.Post(ctx, id, path, bytes.NewReader(data))
	if err != nil {
		return err
	}
	defer body.Close()
	if err := json.NewDecoder(body).Decode(response); err != nil {
		return fmt.Errorf("cannot decode the response of member %s: %w", Hex(id), err)
	}
	return nil
}

// Post sends a body to a member and returns the answer's, to be closed.
func (n *Network) Post(ctx context.Context, id uint64, path string, body io.Reader) (io.ReadCloser, error) {
	r := n.remote(id)
	if r == nil {
		return nil, ErrUnknown
	}
	resp, err := r.request(ctx, http.MethodPost, path, body, http.Header{})
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}

// request tries the member's URLs in turn. Only one that could not be connected is passed by.
func (r *remote) request(ctx context.Context, method, path string, body io.Reader, header http.Header) (*http.Response, error) {
	me := r.network.caller()
	header.Set(headCluster, Hex(r.network.config.Cluster))
	header.Set(headFrom, Hex(me.ID))
	header[headURLs] = me.URLs
	if id := r.network.founding(); id != 0 {
		header.Set(headFounding, Hex(id))
	}
	r.network.stateProgress(header)
	if me.New {
		header.Set(headNew, "true")
	}
	err := ErrUnknown
	urls := r.urls
	if said := r.said.Load(); said != nil {
		urls = slices.Concat(urls, *said)
	}
	for _, url := range urls {
		if again, ok := body.(io.Seeker); ok { // the URL before may have taken a part of it
			if _, err := again.Seek(0, io.SeekStart); err != nil {
				return nil, err
			}
		}
		var resp *http.Response
		resp, err = do(ctx, r.network.client, method, address(url, path), body, header)
		if err == nil {
			return resp, nil
		}
		if _, refused := status.FromError(err); refused {
			return nil, err
		}
	}
	return nil, err
}

// do returns an answer that is no error.
func do(ctx context.Context, client *http.Client, method, url string, body io.Reader, header http.Header) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return nil, err
	}
	req.Header = header
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode < 300 {
		return resp, nil
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 4096))
	code, err := strconv.Atoi(resp.Header.Get(headCode))
	if err != nil {
		code = int(codes.Unknown)
	}
	if resp.StatusCode == http.StatusNotFound { // a route of a later release
		code = int(codes.Unimplemented)
	}
	return nil, status.Error(codes.Code(code), strings.TrimSpace(string(text)))
}

// Fetch asks whoever listens at a peer URL, before anything is known about it. The client needs
// a transport of TransportFrom.
func Fetch(ctx context.Context, client *http.Client, url, path string, request, response any) error {
	data, err := json.Marshal(request)
	if err != nil {
		return err
	}
	resp, err := do(ctx, client, http.MethodPost, address(url, path), bytes.NewReader(data), http.Header{})
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return json.NewDecoder(resp.Body).Decode(response)
}
