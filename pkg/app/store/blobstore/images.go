package blobstore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Images is the kind for the copies of registries' images. A GET of GROUP/images/KEY returns a FoundImage, and a POST
// first looks for it on the nodes and in the backups. GROUP/images/KEY/DIGEST has its blobs.
const Images = "images"

// A FoundImage is the response about the copy of an image. It has no Blobs if there is none.
type FoundImage struct {
	savedcluster.Image
	Problem string `json:"problem,omitempty"` // why the search has failed
}

// ImagePath returns the path of a copy.
func ImagePath(group, key string) string { return group + "/" + Images + "/" + key }

// FindImage returns the copy of an image from a replica, from another node or from the backups. It fails with ErrAbsent if there is none.
func (r Replicas) FindImage(ctx context.Context, group, key string) (savedcluster.Image, error) {
	failure := ErrAbsent
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		for _, replica := range slices.Sorted(maps.Keys(r.Addresses)) {
			found := r.askForImage(ctx, replica, method, ImagePath(group, key))
			if len(found.Blobs) > 0 {
				return found.Image, found.Check()
			}
			if found.Problem != "" {
				failure = errors.New(found.Problem)
			}
		}
	}
	return savedcluster.Image{}, failure
}

// askForImage takes a replica that is down for one without a copy.
func (r Replicas) askForImage(ctx context.Context, replica, method, path string) (found FoundImage) {
	const attempts = 60
	for range attempts {
		body, err := r.Request(ctx, replica, method, path, nil)
		if err == nil {
			_ = json.NewDecoder(io.LimitReader(body, savedcluster.MaxImageBytes)).Decode(&found) // it decodes nothing that is cut short
			_ = body.Close()                                                                     // it was only read
		}
		if !errors.Is(err, errBusy) || method == http.MethodGet || !clock.Sleep(ctx, time.Second) {
			break
		}
	}
	return found
}

// Inspect returns an image of a group as the first of some nodes has it, and that node's engine. Access needs the role operator.
func Inspect(ctx context.Context, access local.Access, nodes []registry.Node, group string, image project.Image) (savedcluster.Image, Engine, error) {
	failure := errors.New("no node that runs it is up")
	for _, n := range nodes {
		engine := Engine{Access: access, Node: n}
		found, err := engine.inspect(ctx, image.Pinned)
		if err == nil {
			found.Key = savedcluster.ImageKey(group, image)
			err = found.Check()
		}
		if err == nil {
			return found, engine, nil
		}
		failure = fmt.Errorf("%s: %w", n.Name, err)
	}
	return savedcluster.Image{}, Engine{}, failure
}

func (e Engine) inspect(ctx context.Context, pinned string) (savedcluster.Image, error) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, local.URL(e.Node.Address, layout.EnginePort), nil)
	if err != nil {
		return savedcluster.Image{}, err
	}
	request.URL.Path, request.URL.RawQuery = "/images/"+pinned+"/json", "manifests=1"
	body, err := roundTrip(e.Access.NodeTransport(e.Node), request)
	if err != nil {
		return savedcluster.Image{}, err
	}
	defer func() { _ = body.Close() }() // it was only read
	var found struct {
		Architecture string
		OCIManifest  ocispec.Manifest
	}
	if err := json.NewDecoder(io.LimitReader(body, MaxWanted)).Decode(&found); err != nil {
		return savedcluster.Image{}, err
	}
	i := savedcluster.Image{Pinned: pinned, Architecture: found.Architecture}
	for _, d := range append([]ocispec.Descriptor{found.OCIManifest.Config}, found.OCIManifest.Layers...) {
		i.Blobs = append(i.Blobs, project.Blob{Digest: strings.TrimPrefix(string(d.Digest), "sha256:"), Size: d.Size})
	}
	return i, nil
}
