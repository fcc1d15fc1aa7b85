//go:build !client

package follower

import (
	"context"
	"io"

	"github.com/corebox-os/corebox/pkg/app/supply"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

// Repair is noded's helpercall.Run for project.Recreate and project.Repair. It first gets back the images that were pruned.
func Repair(ctx context.Context, root local.Root, verb project.Verb, name string, log io.Writer) (project.Verdict, error) {
	l := projectdir.Local{Root: string(root), Group: name}
	noImage := supply.RestoreImages(ctx, l)
	v, err := helpercall.Run(ctx, l.Root, verb, []string{name}, log)
	if noImage != nil && v.Problem != "" { // the cause says more than its effect
		v.Problem, v.Cause = project.Redact(noImage.Error(), l.Hidden()), errcode.CauseOf(noImage)
	}
	return v, err
}
