package objects

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

// A Site is a bucket that is read over HTTP.
type Site struct{ *bucket }

// OpenSite is Open for a bucket.
func OpenSite(location string) (Site, error) {
	store, err := Open(location)
	b, isBucket := store.(*bucket)
	if !isBucket {
		return Site{}, cmp.Or(err, errors.New("expected s3://BUCKET/PREFIX"))
	}
	return Site{b}, err
}

// Get fails with fs.ErrNotExist for a missing object.
func (s Site) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	body, _, err := s.GetTagged(ctx, name)
	return body, err
}

// GetTagged is Get that also returns the object's ETag.
func (s Site) GetTagged(ctx context.Context, name string) (body io.ReadCloser, etag string, err error) {
	body, info, _, err := minio.Core{Client: s.client}.GetObject(ctx, s.name, s.prefix+name, minio.GetObjectOptions{})
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return nil, "", fs.ErrNotExist
	}
	return body, info.ETag, err
}

// Publish uploads a local file.
func (s Site) Publish(ctx context.Context, name, file string) error {
	_, err := s.client.FPutObject(ctx, s.name, s.prefix+name, file, siteOptions(name))
	return err
}

// Write uploads a small file.
func (s Site) Write(ctx context.Context, name string, data []byte) error {
	return s.write(ctx, name, data, siteOptions(name))
}

var (
	// ErrCondition means that a store has refused a conditional write: the condition does not hold,
	// or the store does not know it.
	ErrCondition = errors.New("the conditional write was refused")
	// ErrContended means that another write of the object was under way.
	ErrContended = errors.New("the conditional write has met another")
)

// WriteIf is Write if the object has an ETag or, for "", does not exist. Some stores ignore the condition.
func (s Site) WriteIf(ctx context.Context, name string, data []byte, etag string) error {
	options := siteOptions(name)
	if etag == "" {
		options.SetMatchETagExcept("*")
	} else {
		options.SetMatchETag(etag)
	}
	err := s.write(ctx, name, data, options)
	response := minio.ToErrorResponse(err)
	refusesHeader := slices.Contains([]string{"InvalidArgument", "InvalidRequest", "NotImplemented"}, response.Code)
	switch status := response.StatusCode; {
	case status == http.StatusConflict:
		return ErrContended
	case status == http.StatusPreconditionFailed, status == http.StatusNotImplemented, refusesHeader:
		return ErrCondition
	}
	return err
}

// write waits out the limit of one write a second to a name, which R2 and Google Cloud Storage have.
// The client's own retries are over sooner.
func (s Site) write(ctx context.Context, name string, data []byte, options minio.PutObjectOptions) error {
	for retries := 5; ; retries-- {
		_, err := s.client.PutObject(ctx, s.name, s.prefix+name, bytes.NewReader(data), int64(len(data)), options)
		response := minio.ToErrorResponse(err)
		isThrottled := response.StatusCode == http.StatusTooManyRequests || response.Code == "SlowDown"
		if !isThrottled || retries == 0 || !clock.Sleep(ctx, time.Second) {
			return err
		}
	}
}

// siteOptions has the headers that browsers and caches need. Only a file whose name is never given
// to other bytes may be cached.
func siteOptions(name string) minio.PutObjectOptions {
	types := map[string]string{".html": "text/html; charset=utf-8", ".json": "application/json", ".sh": "text/plain", ".pem": "text/plain"}
	options := minio.PutObjectOptions{
		ContentType: cmp.Or(types[path.Ext(name)], "application/octet-stream"), CacheControl: "max-age=86400", PartSize: partSize, SendContentMd5: true,
	}
	if !strings.Contains(name, "/") || path.Base(name) == "timestamp.json" {
		options.CacheControl = "no-cache"
	}
	return options
}
