package appctl

import (
	"bufio"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/alerts"
	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/quote"
)

func accessOptions() appverb.AccessOptions {
	return appverb.AccessOptions{SSHKey: "ssh-key", Image: "image"}
}

// settingFlags are the options that go with a destination.
func settingFlags() []ucli.Flag {
	return append(accessOptions().Flags(),
		&ucli.StringFlag{Name: "schedule", Usage: "the `TIMES`, as for cron", DefaultText: "hourly for a first setting without --keep or a directory, else daily"},
		&ucli.StringFlag{Name: "timezone", Usage: "the `ZONE` of that schedule", DefaultText: "UTC"},
		&ucli.StringFlag{Name: "keep", Usage: "how many snapshots stay, as `PERIOD=NUMBER,...`", DefaultText: "daily=7,weekly=4,monthly=6, and all of the last 48 hours"},
		&ucli.GenericFlag{Name: "exclude-image", Value: new(repeated.Values), Usage: "do not save the image `NAME`, in which * stands for any text; may be repeated"},
		&ucli.BoolFlag{Name: "no-backup", Usage: "leave the first backups to the schedule"},
	)
}

func (a *verbs) backupsCommand() *ucli.Command {
	return &ucli.Command{
		Name: "backups", ArgsUsage: "[DESTINATION]", Usage: "Show or set where the data of all applications is backed up",
		Description: "appctl backups\nappctl backups s3:https://s3.example.com/my-bucket --env AWS_ACCESS_KEY_ID --env AWS_SECRET_ACCESS_KEY",
		Flags: slices.Concat(appverb.ChangeFlags(), settingFlags(), expireFlags(), []ucli.Flag{
			&ucli.BoolFlag{Name: "off", Usage: "end these backups; their snapshots stay"},
			&ucli.BoolFlag{Name: "show-password", Usage: "print the application's repository and password, for plain restic"},
			ctl.FormatFlag(),
		}),
		Action: a.backups,
	}
}

func (a *verbs) backups(ctx *ucli.Context) error {
	if err := cmp.Or(ctl.WantOperands(ctx, 1, 2), checkBackupsOptions(ctx)); err != nil {
		return err
	}
	if ctx.Bool("expire") {
		return a.expire(ctx)
	}
	if _, err := ctl.OperatorAccess(ctx); err != nil {
		return err
	}
	i := a.backupsIntent(ctx)
	if ctx.NArg() == 2 {
		to, err := a.destination(ctx)
		if err != nil {
			return err
		}
		i.To = &to
	}
	return a.WithClient(ctx, func(client *apps.Client) error {
		if ctx.Bool("show-password") {
			return a.showPassword(ctx, client)
		}
		if i.To != nil || ctx.Bool("off") {
			return a.setBackups(ctx, client, i)
		}
		b, err := client.Backups(ctx.Context)
		if err != nil {
			return err
		}
		return i.Show(b)
	})
}

func (a *verbs) backupsIntent(ctx *ucli.Context) apps.BackupsIntent {
	show := func(b apps.Backups) error { return a.showBackups(ctx, b) }
	return apps.BackupsIntent{Log: a.Err, Show: show, DryRun: ctx.Bool("dry-run"), Yes: ctx.Bool("yes"), MeasuresImages: true}
}

func checkBackupsOptions(ctx *ucli.Context) error {
	hasDestination, destination := ctx.NArg() == 2, ctx.Args().Get(1)
	changes := hasDestination || ctx.Bool("off")
	switch {
	case hasDestination && !strings.ContainsAny(destination, ":/"):
		return cli.Usagef("%q is no destination, such as s3:https://HOST/BUCKET; 'appctl backup' backs up a service now", destination)
	case ctx.IsSet("keep-within") && !ctx.Bool("expire"):
		return cli.Usagef("--keep-within goes with --expire")
	case hasDestination && ctx.Bool("off"), changes && ctx.Bool("show-password"):
		return cli.Usagef("give only one of a destination, --off and --show-password")
	case ctx.IsSet("output") && (changes && !ctx.Bool("dry-run") || ctx.Bool("show-password")):
		return cli.Usagef("--output goes with the list of the data, or with --dry-run")
	}
	for _, flag := range settingFlags() {
		if name := flag.Names()[0]; ctx.IsSet(name) && !hasDestination {
			return cli.Usagef("--%s goes with a destination; the command always gives the whole setting", name)
		}
	}
	return nil
}

func (a *verbs) destination(ctx *ucli.Context) (apps.Destination, error) {
	d, err := accessOptions().Destination(ctx, ctx.Args().Get(1))
	if err != nil {
		return d, err
	}
	d.Schedule, d.Timezone, d.Keep = ctx.String("schedule"), ctx.String("timezone"), map[string]string{}
	d.ExcludedImages = repeated.Of(ctx, "exclude-image")
	for pair := range strings.FieldsFuncSeq(ctx.String("keep"), func(r rune) bool { return r == ',' || r == ' ' }) {
		period, count, _ := strings.Cut(pair, "=")
		d.Keep[period] = count
	}
	d.Password, err = a.BackupPassword(ctx, func() (string, error) { return a.askPassword(ctx) })
	return d, err
}

func (a *verbs) askPassword(ctx *ucli.Context) (string, error) {
	var isFirst bool
	err := a.WithClient(ctx, func(client *apps.Client) (err error) {
		isFirst, err = client.LacksBackups(ctx.Context)
		return err
	})
	if err != nil {
		return "", err
	}
	return choosePassword(a.AskPassword, isFirst)
}

// choosePassword offers a generated password for a first setting. That has to be typed too, so that the owner has a copy.
func choosePassword(ask func(question string) (string, error), isFirst bool) (string, error) {
	question, repeat := "Password for the backups: ", "The same again: "
	if isFirst {
		question = "Password for the backups (or Enter for a generated one): "
	}
	password, err := ask(question)
	if err != nil {
		return "", err
	}
	if isFirst && password == "" {
		password = strings.ToLower(rand.Text())
		repeat = "The password is " + password + "\nStore it outside the cluster, and enter it from there: "
	}
	again, err := ask(repeat)
	if err == nil && again != password {
		err = errors.New("the two passwords differ")
	}
	return password, err
}

func (a *verbs) showBackups(ctx *ucli.Context, b apps.Backups) error {
	rows := [][]string{{"APPLICATION", "DATA", "NODE", "SIZE", "BACKUP"}}
	for _, d := range b.Data {
		rows = append(rows, []string{d.Application, ctl.OneLine(d.Name), d.Node, d.Size, d.Backup})
	}
	if ctx.String("output") == "json" {
		return ctl.PrintRows(a.Out, ctx, b, rows)
	}
	if len(b.Data) == 0 {
		a.Sayf("no application has data yet")
	} else if err := ctl.PrintRows(a.Out, ctx, b, rows); err != nil {
		return err
	}
	if err := showApart(a, ctx, b.Repositories, "REPOSITORY OF", "SERVICES", "SIZE", "GROWTH"); err != nil {
		return err
	}
	if err := showApart(a, ctx, b.Images, "IMAGE", "APPLICATION", "SIZE", "BACKUP"); err != nil {
		return err
	}
	for _, line := range b.Summary() {
		a.Sayf("%s", line)
	}
	return nil
}

// showApart prints a table between empty lines, unless it has no rows.
func showApart[T interface{ Row() []string }](a *verbs, ctx *ucli.Context, all []T, headings ...string) error {
	if len(all) == 0 {
		return nil
	}
	rows := append([][]string{headings}, lists.Map(all, T.Row)...)
	a.Sayf("")
	defer a.Sayf("")
	return ctl.PrintRows(a.Out, ctx, all, rows)
}

// setBackups also takes the first backup of each application, so that the owner sees now what would fail later.
func (a *verbs) setBackups(ctx *ucli.Context, client *apps.Client, i apps.BackupsIntent) error {
	if ctx.String("output") == "json" {
		client.Say = client.Warn
	}
	offersAlerts := false
	if a.IsInteractive() && i.To != nil {
		offersAlerts, _ = client.LacksBackups(ctx.Context) // SetBackups reports a failure of the store
	}
	services, err := client.SetBackups(ctx.Context, i)
	if err != nil || i.DryRun {
		return err
	}
	if i.To == nil {
		a.Sayf("the cluster's backups have ended; keep their password for as long as you may need a snapshot")
		return nil
	}
	a.Sayf("the setting is stored, and also covers the applications that you deploy later")
	isSaved, unsaved := client.AwaitSave(ctx.Context)
	if ctx.Err() != nil {
		return unsaved
	}
	if isSaved {
		a.Sayf("keep outside the cluster: the destination, its credentials and the password; 'nodectl install --restore' needs them, and nothing else")
	} else {
		a.Sayf("keep outside the cluster: this command, its password and credentials, and each project with its .env; nothing can be restored without them")
	}
	a.Sayf("each application has a repository and a password of its own, but the credentials are shared: a node that has one's data can delete the backups of all, unless the destination is append-only")
	if offersAlerts {
		alerts.Offer(ctx.Context, client.Store, alerts.Terminal{In: bufio.NewReader(a.In), Err: a.Err, AsksNothing: i.Yes})
	}
	failures := []error{unsaved}
	for _, name := range slices.Sorted(maps.Keys(services)) {
		if ctx.Bool("no-backup") {
			break
		}
		err := a.DoWith(ctx.Context, client, plan.Intent{Verb: plan.BackUp, Application: name, Services: services[name]})
		if errors.Is(err, appverb.ErrInterrupted) {
			return err
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("the setting is stored, but the first backup of %s has failed: %w", name, err))
		}
	}
	if isSaved {
		failures = append(failures, client.AwaitImages(ctx.Context))
	}
	return errors.Join(failures...)
}

func (a *verbs) showPassword(ctx *ucli.Context, client *apps.Client) error {
	repository, password, err := client.BackupAccess(ctx.Context, ctx.Args().First())
	if err != nil {
		return err
	}
	a.Sayf("export RESTIC_REPOSITORY=%s", quote.Needed(repository))
	a.Sayf("export RESTIC_PASSWORD=%s", password)
	return nil
}
