package appctl

import (
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

func (a *verbs) salvageCommand() *ucli.Command {
	return &ucli.Command{
		Name: "salvage", ArgsUsage: "SERVICE [PATH MOUNT]", Usage: "Put the files that a replaced container had in no mount into the service's volumes",
		Description: "appctl salvage web\nappctl salvage web /app/notes.sqlite /data",
		Flags: append(slices.Concat(appverb.ChangeFlags(), accessFlags()),
			&ucli.StringFlag{Name: "leftover", Usage: "take the leftover with this `NAME`, if there are several"}),
		Action: ctl.Counted(2, 4, a.salvage),
	}
}

func (a *verbs) salvage(ctx *ucli.Context) error {
	service, from, mount := ctx.Args().Get(1), ctx.Args().Get(2), ctx.Args().Get(3)
	if ctx.NArg() > 2 {
		if !path.IsAbs(from) || !path.IsAbs(mount) {
			return cli.Usagef("give the absolute PATH of the files in the old container, and the absolute path of the MOUNT that gets them")
		}
		from = path.Clean(from)
	}
	c := apps.Copy{Remote: from, Notef: func(format string, args ...any) { a.Sayf("%s", ctl.OneLine(fmt.Sprintf(format, args...))) }}
	c.Connect = func() (io.ReadWriteCloser, error) {
		_, conn, err := ctl.ConnectSession(ctx, a.Words, ctx.Args().First(), service, nodeapi.Salvage)
		return conn, err
	}
	run := func(isDryRun bool) error {
		if err := c.Salvage(ctx.Context, ctx.String("leftover"), mount, isDryRun); err != nil { // it may have the names of a container's files
			return errors.New(ctl.OneLine(err.Error()))
		}
		return nil
	}
	if ctx.Bool("dry-run") || !ctx.Bool("yes") {
		if err := run(true); err != nil {
			return err
		}
		consent := plan.Consent{Asks: true, Risk: "stops service " + service + " for the copy, and moves the files that are in the way to another leftover"}
		a.Sayf("risk: this %s", consent.Risk)
		if ctx.Bool("dry-run") {
			return nil
		}
		if err := consent.Obtain(a.Asker()); err != nil {
			return err
		}
	}
	return run(false)
}
