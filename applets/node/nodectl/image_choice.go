package nodectl

import (
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/node/slotdir"
)

// This file has the options with which install and upgrade choose a release.

func imageFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.StringSliceFlag{Name: "image", Usage: "use the release in `PATH`: an ISO, a directory of ISOs, or a slot directory; one image for each platform"},
		&ucli.StringFlag{Name: "repository", Usage: "take the release from the update repository at `LOCATION`: a URL, a directory or a bundle"},
		&ucli.StringFlag{Name: "root", Usage: "verify the repository with the TUF root in `FILE`, which may be a publisher.json"},
		&ucli.StringFlag{Name: "release", Usage: "take `VERSION` from the repository (default: the newest stable one)"},
	}
}

func imageChoice(ctx *ucli.Context) slotdir.Choice {
	return slotdir.Choice{Images: ctx.StringSlice("image"), Repository: ctx.String("repository"), Root: ctx.String("root"), Version: ctx.String("release")}
}

func checkImageChoice(ctx *ucli.Context) error {
	return ctl.Exclusive(ctx, "image", "repository", "root", "release")
}
