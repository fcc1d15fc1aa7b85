//go:build !client

package follower

import (
	"context"
	"io"

	"github.com/corebox-os/corebox/pkg/app/supply"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Repair is noded's project.Run for project.Recreate and project.Repair. It first gets back the images that were pruned.
func Repair(ctx context.Context, root local.Root, verb project.Verb, name string, log io.Writer) (project.Verdict, error) {
	l := project.Local{Root: string(root), Group: name}
	noImage := supply.RestoreImages(ctx, l)
	v, err := project.Run(ctx, l.Root, verb, []string{name}, log)
	if noImage != nil && v.Problem != "" { // the cause says more than its effect
		v.Problem = project.Redact(noImage.Error(), l.Hidden())
	}
	return v, err
}
