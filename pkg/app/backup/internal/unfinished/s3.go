package unfinished

import (
	"context"
	"errors"
	"path"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// A bucket has a repository below a prefix.
type bucket struct {
	client       *minio.Client
	name, prefix string // the prefix is empty or ends with a slash
}

// openBucket takes what follows "s3:" in restic's name of a repository: [http://|https://|//]HOST/BUCKET[/PREFIX].
func openBucket(address string, settings project.Backup) (backend, error) {
	address, isPlain := strings.CutPrefix(address, "http://")
	address = strings.TrimPrefix(strings.TrimPrefix(address, "https:"), "//")
	host, rest, _ := strings.Cut(address, "/")
	name, prefix, _ := strings.Cut(path.Clean(rest)+"/", "/")
	variables := settings.Environment
	if variables["AWS_ACCESS_KEY_ID"] == "" {
		return nil, errors.New("it has no AWS_ACCESS_KEY_ID")
	}
	client, err := minio.New(host, &minio.Options{
		Creds:  credentials.NewStaticV4(variables["AWS_ACCESS_KEY_ID"], variables["AWS_SECRET_ACCESS_KEY"], variables["AWS_SESSION_TOKEN"]),
		Secure: !isPlain, Region: variables["AWS_DEFAULT_REGION"], Transport: transportFor(settings), MaxRetries: 3,
	})
	return bucket{client: client, name: name, prefix: prefix}, err
}

func (b bucket) list(ctx context.Context, dir string) ([]string, error) { return b.find(ctx, dir+"/") }

func (b bucket) has(ctx context.Context, name string) (bool, error) {
	found, err := b.find(ctx, name)
	return len(found) > 0, err
}

// find returns the first files whose paths have a beginning.
func (b bucket) find(ctx context.Context, beginning string) (names []string, err error) {
	const enough = 1000
	for object := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix + beginning, Recursive: true}) {
		if object.Err != nil || len(names) == enough {
			return names, object.Err
		}
		names = append(names, strings.TrimPrefix(object.Key, b.prefix))
	}
	return names, context.Cause(ctx) // the library ends a cancelled listing as if it were complete
}

func (b bucket) remove(ctx context.Context, name string) error {
	return b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{})
}
