//go:build !client

package supply

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file gets an image from its registry or, failing that, from the cluster's nodes or backups. The registry comes first, because
// only there can the engine check the image against its digest and the node's signature policy. It responds with 403 only
// for that policy, and loads no copy whose name the policy rejects or wants a signature for.

// registryPatience is how long a registry may take to respond before the backups are asked.
const registryPatience = 20 * time.Second

var errSilent = errors.New("the registry does not respond")

func (f *Fetcher) pullOrLoad(ctx context.Context, boxd *client.Client, image project.Image, options client.ImagePullOptions) error {
	failure := pull(ctx, boxd, image, options, registryPatience)
	if failure == nil || ctx.Err() != nil || errdefs.IsPermissionDenied(failure) {
		return failure
	}
	err := f.loadSaved(ctx, boxd, image)
	if err == nil {
		return nil
	}
	if errors.Is(failure, errSilent) {
		failure = pull(ctx, boxd, image, options, 0)
	}
	if failure == nil {
		return nil
	}
	return explain(failure, err, options.RegistryAuth != "")
}

// pull fails with errSilent if the pull has not begun within some patience, unless that is 0.
func pull(ctx context.Context, boxd *client.Client, image project.Image, options client.ImagePullOptions, patience time.Duration) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	hasBegun := func() bool { return true }
	if patience > 0 {
		hasBegun = time.AfterFunc(patience, func() { cancel(errSilent) }).Stop
	}
	progress, err := boxd.ImagePull(ctx, image.Pinned, options)
	hasBegun()
	if err == nil {
		err = progress.Wait(ctx)
	}
	if err != nil && errors.Is(context.Cause(ctx), errSilent) {
		return errSilent
	}
	return err
}

func (f *Fetcher) loadSaved(ctx context.Context, boxd *client.Client, image project.Image) error {
	key := savedcluster.ImageKey(f.Group, image)
	found, err := f.replicas.FindImage(ctx, f.Group, key)
	if err != nil {
		return err
	}
	if image.Platform == "" && found.Architecture != runtime.GOARCH {
		return fmt.Errorf("its copy is for %s", found.Architecture)
	}
	image.Blobs = found.Blobs
	return f.loadImage(ctx, boxd, image, blobstore.ImagePath(f.Group, key))
}

// explain takes why the registry and the backups have not given an image.
func explain(ofRegistry, ofBackups error, hasLogin bool) error {
	err := ofRegistry
	if !errors.Is(ofBackups, blobstore.ErrAbsent) {
		err = fmt.Errorf("%w; the cluster has no usable copy either: %v", ofRegistry, ofBackups)
	}
	switch {
	case errdefs.IsNotFound(ofRegistry) && strings.Contains(ofRegistry.Error(), "MANIFEST_UNKNOWN"):
		const format = "%w; the registry has dropped this digest; push the image again, or take what its tag stands for today " +
			"with 'appctl deploy --pull' or 'appctl restore --deploy --pull'"
		return fmt.Errorf(format, err)
	case !hasLogin:
		return fmt.Errorf("%w; if the registry needs a login, name a secret in x-corebox.registry-auth", err)
	}
	return err
}
