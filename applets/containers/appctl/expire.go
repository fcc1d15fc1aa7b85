package appctl

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/backup/expiry"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/span"
)

// This file is `appctl backups DESTINATION --expire`.

func expireFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.BoolFlag{Name: "expire", Usage: "delete the expired snapshots of an append-only destination with this computer's restic; the setting stays"},
		&ucli.StringFlag{Name: "keep-within", Usage: "with --expire, the `AGE` up to which all snapshots stay, such as 14d or 48h", DefaultText: "as far back as their keep reaches, and at least 30d"},
	}
}

func checkExpireOptions(ctx *ucli.Context) error {
	if ctx.NArg() != 2 {
		return cli.Usagef("--expire needs the destination, with an address or credentials that may delete")
	}
	for _, name := range []string{"off", "show-password"} {
		if ctx.IsSet(name) {
			return cli.Usagef("give only one of --expire and --%s", name)
		}
	}
	for _, flag := range settingFlags() {
		name := flag.Names()[0]
		if ctx.IsSet(name) && !slices.Contains([]string{"password-file", "env", "ca-cert"}, name) {
			return cli.Usagef("--%s does not go with --expire, which changes no setting, and uses this computer's restic and ssh", name)
		}
	}
	return nil
}

func keepWithin(ctx *ucli.Context) (time.Duration, error) {
	if !ctx.IsSet("keep-within") {
		return 0, nil
	}
	text := ctx.String("keep-within")
	within, err := span.Parse(text)
	hasUnit := strings.HasSuffix(text, "d") || strings.HasSuffix(text, "h") // restic would take "m" for months
	if err != nil || !hasUnit {
		return 0, cli.Usagef("--keep-within takes days or hours, such as 14d or 48h")
	}
	return max(within, time.Nanosecond), nil
}

func (a *verbs) expireRequest(ctx *ucli.Context) (r expiry.Request, err error) {
	if err := checkExpireOptions(ctx); err != nil {
		return r, err
	}
	d, err := accessOptions().Destination(ctx, ctx.Args().Get(1))
	if err != nil {
		return r, err
	}
	r = expiry.Request{Destination: d.Repository, Environment: d.Environment, CACert: d.CACert, Now: time.Now()}
	r.Within, err = keepWithin(ctx)
	if err != nil {
		return r, err
	}
	r.Password, err = a.BackupPassword(ctx, func() (string, error) { return a.AskPassword("Password for the backups: ") })
	if err == nil && r.Password == "" {
		err = errors.New("the password is empty")
	}
	return r, err
}

func (a *verbs) expire(ctx *ucli.Context) error {
	request, err := a.expireRequest(ctx)
	if err != nil {
		return err
	}
	steps, unread := expiry.Plan(ctx.Context, request)
	if len(steps) == 0 && unread != nil {
		return unread
	}
	if err := a.showExpiry(ctx, steps); err != nil {
		return err
	}
	steps = slices.DeleteFunc(steps, func(s expiry.Step) bool { return s.Expired == 0 })
	if ctx.Bool("dry-run") {
		return unread
	}
	if len(steps) == 0 {
		a.Sayf("there is nothing to delete")
		return unread
	}
	if !ctx.Bool("yes") {
		if err := (plan.Consent{Asks: true, Risk: "deletes snapshots"}).Obtain(a.Asker()); err != nil {
			return err
		}
	}
	failures := []error{unread}
	for _, s := range steps {
		err := s.Run(ctx.Context)
		if err == nil {
			a.Sayf("%s: deleted %d of %d snapshots", ctl.OneLine(s.Name), s.Expired, s.Snapshots)
		}
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}

func (a *verbs) showExpiry(ctx *ucli.Context, steps []expiry.Step) error {
	rows, protected := [][]string{{"REPOSITORY OF", "SNAPSHOTS", "TO DELETE", "LATEST"}}, 0
	for _, s := range steps {
		rows = append(rows, []string{ctl.OneLine(s.Name), strconv.Itoa(s.Snapshots), strconv.Itoa(s.Expired), runs.Format(s.Latest)})
		protected += s.Protected
	}
	if err := ctl.PrintRows(a.Out, ctx, steps, rows); err != nil || ctx.String("output") == "json" {
		return err
	}
	if protected > 0 {
		a.Sayf("%d more have expired, and stay because an intruder could have forged the snapshots that displace them; --keep-within sets the age up to which all stay", protected)
	}
	return nil
}
