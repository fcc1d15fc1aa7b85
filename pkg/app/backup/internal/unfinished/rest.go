package unfinished

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
)

// maxListing is far more than the listing of an empty repository needs.
const maxListing = 16 << 20

// A restServer speaks version 2 of restic's REST protocol.
type restServer struct {
	url       string // ends with a slash, and may have a login
	variables map[string]string
	transport http.RoundTripper
}

func (s restServer) call(ctx context.Context, method, name string) (body []byte, exists bool, err error) {
	request, err := http.NewRequestWithContext(ctx, method, s.url+name, nil)
	if err != nil {
		return nil, false, errors.New("the URL is invalid") // the error would quote its password
	}
	request.Header.Set("Accept", "application/vnd.x.restic.rest.v2")
	if user := s.variables["RESTIC_REST_USERNAME"]; user != "" && request.URL.User == nil {
		request.SetBasicAuth(user, s.variables["RESTIC_REST_PASSWORD"])
	}
	response, err := (&http.Client{Transport: s.transport}).Do(request)
	if err != nil {
		return nil, false, errors.Unwrap(err) // without the URL
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	switch response.StatusCode {
	case http.StatusNotFound:
		return nil, false, nil
	case http.StatusOK:
		body, err = io.ReadAll(io.LimitReader(response.Body, maxListing))
		return body, true, err
	}
	return nil, false, fmt.Errorf("%s %s: %s", method, name, response.Status)
}

func (s restServer) list(ctx context.Context, dir string) (names []string, err error) {
	body, exists, err := s.call(ctx, http.MethodGet, dir+"/")
	if err != nil || !exists {
		return nil, err
	}
	var files []struct{ Name string }
	if err := json.Unmarshal(body, &files); err != nil {
		return nil, fmt.Errorf("cannot read the listing of %s: %w", dir, err)
	}
	for _, f := range files {
		names = append(names, dir+"/"+url.PathEscape(f.Name))
	}
	return names, nil
}

func (s restServer) has(ctx context.Context, name string) (bool, error) {
	_, exists, err := s.call(ctx, http.MethodHead, name)
	return exists, err
}

func (s restServer) remove(ctx context.Context, name string) error {
	_, _, err := s.call(ctx, http.MethodDelete, name)
	return err
}
