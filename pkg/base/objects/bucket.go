package objects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// A bucket stores objects in S3, below a prefix.
type bucket struct {
	client       *minio.Client
	name, prefix string // the prefix is empty or ends in a slash
}

// partSize is the memory that an upload takes. S3 allows 10,000 parts, so 80 GiB.
const partSize = 8 << 20

// newBucket takes credentials from the environment or AWS's file, and never from a metadata service.
// A nil transport is the default one.
func newBucket(name, prefix string, query url.Values, transport http.RoundTripper) (*bucket, error) {
	if err := s3utils.CheckValidBucketName(name); err != nil {
		return nil, fmt.Errorf("invalid bucket %s: %w", name, err)
	}
	u, err := url.Parse(cmp.Or(query.Get("endpoint"), "https://s3.amazonaws.com"))
	if err != nil || u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "" {
		return nil, errors.New("invalid endpoint: expected https://HOST or https://HOST:PORT")
	}
	if u.Scheme != "https" && u.Scheme != "http" {
		return nil, errors.New("invalid endpoint: it must start with https:// or http://")
	}
	lookup, err := addressing(query.Get("addressing"), u)
	if err != nil {
		return nil, err
	}
	keys := credentials.NewChainCredentials([]credentials.Provider{&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}})
	client, err := minio.New(u.Host, &minio.Options{
		Creds: keys, Secure: u.Scheme == "https", Region: query.Get("region"), BucketLookup: lookup, Transport: transport, MaxRetries: 3,
	})
	if err != nil {
		return nil, fmt.Errorf("invalid endpoint: %w", err)
	}
	if prefix != "" {
		prefix += "/"
	}
	return &bucket{client: client, name: name, prefix: prefix}, nil
}

// addressing says whether the bucket's name goes into the host name or into the path.
func addressing(style string, endpoint *url.URL) (minio.BucketLookupType, error) {
	switch style {
	case "":
		return minio.BucketLookupAuto, nil
	case "path":
		return minio.BucketLookupPath, nil
	case "virtual":
		if net.ParseIP(endpoint.Hostname()) != nil {
			return 0, errors.New("invalid addressing: virtual needs an endpoint with a host name, not an address")
		}
		return minio.BucketLookupDNS, nil
	}
	return 0, errors.New("invalid addressing: expected path or virtual")
}

func (b *bucket) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	options := minio.PutObjectOptions{ContentType: "application/octet-stream", PartSize: partSize, SendContentMd5: true}
	_, err := b.client.PutObject(ctx, b.name, b.prefix+name, r, size, options)
	return err
}

func (b *bucket) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	body, _, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
	return body, err
}

func (b *bucket) List(ctx context.Context) ([]Info, error) {
	var all []Info
	for object := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix, Recursive: true}) {
		if object.Err != nil {
			return nil, object.Err
		}
		all = append(all, Info{Name: strings.TrimPrefix(object.Key, b.prefix), Size: object.Size, Modified: object.LastModified})
	}
	return all, context.Cause(ctx) // the library ends a cancelled listing as if it were complete
}

func (b *bucket) Delete(ctx context.Context, name string) error {
	return b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{})
}

// Sweep aborts multipart uploads, whose parts are invisible and are paid for.
func (b *bucket) Sweep(ctx context.Context, abandoned func(name string, began time.Time) bool) error {
	core := minio.Core{Client: b.client}
	var page minio.ListMultipartUploadsResult
	for {
		var err error
		page, err = core.ListMultipartUploads(ctx, b.name, b.prefix, page.NextKeyMarker, page.NextUploadIDMarker, "", 1000)
		if err != nil {
			return err
		}
		for _, upload := range page.Uploads {
			name, below := strings.CutPrefix(upload.Key, b.prefix)
			if !below || !abandoned(name, upload.Initiated) {
				continue
			}
			err := core.AbortMultipartUpload(ctx, b.name, upload.Key, upload.UploadID)
			if err != nil && minio.ToErrorResponse(err).Code != minio.NoSuchUpload {
				return err
			}
		}
		if !page.IsTruncated {
			return nil
		}
	}
}
