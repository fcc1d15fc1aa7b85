package objects

import (
	"cmp"
	"context"
	"errors"
	"path"
	"strings"

	"github.com/minio/minio-go/v7"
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

// Publish uploads a local file with the headers that browsers and caches need. Only a file whose
// name is never given to other bytes may be cached.
func (s Site) Publish(ctx context.Context, name, file string) error {
	types := map[string]string{".html": "text/html; charset=utf-8", ".json": "application/json", ".sh": "text/plain", ".pem": "text/plain"}
	options := minio.PutObjectOptions{
		ContentType: cmp.Or(types[path.Ext(name)], "application/octet-stream"), CacheControl: "max-age=86400", PartSize: partSize, SendContentMd5: true,
	}
	if !strings.Contains(name, "/") || path.Base(name) == "timestamp.json" {
		options.CacheControl = "no-cache"
	}
	_, err := s.client.FPutObject(ctx, s.name, s.prefix+name, file, options)
	return err
}
