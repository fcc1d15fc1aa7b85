// Package objects is the place where backups or releases are stored: a directory, or a bucket of S3. It
// knows nothing about their content.
package objects

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"strings"
	"time"
)

// An Info describes an object. Its name is relative to the store, with slashes.
type Info struct {
	Name     string
	Size     int64
	Modified time.Time // only in a bucket
}

// A Store holds objects, each of which appears whole or not at all.
type Store interface {
	// Put stores an object of size bytes, or of unknown size if that is -1.
	Put(ctx context.Context, name string, r io.Reader, size int64) error
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns all objects. It fails if the directory or the bucket is missing.
	List(ctx context.Context) ([]Info, error)
	// Delete does not mind an object that is gone already.
	Delete(ctx context.Context, name string) error
	// Sweep removes what is left of uploads that never ended. A store that cannot tell whether
	// their writer is still there asks abandoned.
	Sweep(ctx context.Context, abandoned func(name string, began time.Time) bool) error
}

// Open returns the store at a location: an absolute path, or s3://BUCKET/PREFIX with the
// parameters endpoint, region and addressing. It contacts nobody.
func Open(location string) (Store, error) {
	if filepath.IsAbs(location) {
		return newDirectory(location), nil
	}
	u, err := url.Parse(location)
	if err != nil || u.Scheme != "s3" || u.Host == "" {
		return nil, errors.New("expected an absolute path, or s3://BUCKET/PREFIX?endpoint=https://HOST&region=REGION")
	}
	if u.User != nil {
		return nil, errors.New("credentials do not belong in the URL: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return nil, errors.New("cannot parse the parameters of the URL")
	}
	for name := range query {
		if name != "endpoint" && name != "region" && name != "addressing" {
			return nil, fmt.Errorf("unknown parameter %s: there are endpoint, region and addressing", name)
		}
	}
	return newBucket(u.Host, strings.Trim(u.Path, "/"), query, nil)
}
