//go:build !client

package supply

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file pulls the default image of restic for the backups that name the former one.

const (
	// resticFailureFile says why the last pull has failed. The next one waits for resticRetry, so that a registry which
	// is out of reach does not delay each backup.
	resticFailureFile = "/run/corebox/restic-pull-failure"
	resticRetry       = time.Hour
	resticPullLimit   = 5 * time.Minute
)

func hasFormerRestic(s project.Service) bool {
	return s.Tasks().Backup != nil && s.Restic().Name == project.FormerRestic
}

// updateRestic never fails, because the former image still works.
func updateRestic(ctx context.Context, root local.Root, services []project.Service) {
	if !slices.ContainsFunc(services, hasFormerRestic) {
		return
	}
	boxd, err := boxconn.Client(root)
	if err != nil {
		return
	}
	defer func() { _ = boxd.Close() }() // idle connections
	pullDefaultRestic(ctx, boxd, root.Path(resticFailureFile), time.Now())
}

func pullDefaultRestic(ctx context.Context, boxd *client.Client, failureFile string, now time.Time) {
	if _, err := boxd.ImageInspect(ctx, project.DefaultRestic); err == nil {
		return
	}
	failure, err := os.Stat(failureFile)
	if err == nil && now.Sub(failure.ModTime()).Abs() < resticRetry {
		return
	}
	limited, cancel := context.WithTimeout(ctx, resticPullLimit)
	defer cancel()
	err = pull(limited, boxd, project.Image{Pinned: project.DefaultRestic}, client.ImagePullOptions{}, registryPatience)
	switch {
	case err == nil:
		_ = os.Remove(failureFile) // if there is one
	case ctx.Err() == nil:
		_ = atomicfile.Write(failureFile, []byte(err.Error()+"\n"), 0o600) // without it, the next pull only comes sooner
	}
}
