package appctl

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func (a *verbs) httpsCommand() *ucli.Command {
	return &ucli.Command{
		Name: "https", Usage: "Show or change the proxy that serves x-corebox.https for all applications", Description: "appctl https\nappctl https --selector https=yes",
		Flags: append(appverb.ChangeFlags(),
			&ucli.StringFlag{Name: "node", Usage: "run it on the node `NAME`"},
			&ucli.GenericFlag{Name: "selector", Aliases: []string{"l"}, Value: new(ctl.AllTerms), Usage: "run it on up to three nodes, which have these `LABELS`"},
			&ucli.StringFlag{Name: "image", Usage: "an `IMAGE` with Caddy 2.11 or later"},
			&ucli.StringFlag{Name: "acme-server", Usage: "the `URL` of an ACME directory, instead of Let's Encrypt"},
			&ucli.StringFlag{Name: "acme-ca", Usage: "trust the CA in `FILE` for the connection to that server"},
		),
		Action: a.https,
	}
}

func (a *verbs) https(ctx *ucli.Context) error {
	i, err := proxyIntent(ctx)
	if err != nil {
		return err
	}
	return a.WithClient(ctx, func(client *apps.Client) error {
		if i.Proxy != (plan.Intent{}).Proxy {
			if err := a.DoWith(ctx.Context, client, i); err != nil || i.DryRun {
				return err
			}
		}
		return a.showProxy(ctx, client)
	})
}

func proxyIntent(ctx *ucli.Context) (i plan.Intent, err error) {
	i = plan.Intent{Verb: plan.SetProxy, Application: project.ProxyGroup, DryRun: ctx.Bool("dry-run"), Yes: ctx.Bool("yes")}
	i.Proxy.Node, i.Proxy.Image, i.Proxy.Directory = ctx.String("node"), ctx.String("image"), ctx.String("acme-server")
	for _, name := range []string{"node", "image", "acme-server"} {
		if ctx.IsSet(name) && ctx.String(name) == "" {
			return i, cli.Usagef("--%s needs a value", name)
		}
	}
	if ctx.IsSet("selector") {
		selector, err := rollout.ParseSelector(ctx.String("selector"))
		if err != nil {
			return i, cli.Usagef("%w", err)
		}
		i.Proxy.Selector = &selector
	}
	if ctx.IsSet("acme-ca") {
		i.Proxy.Roots, err = readRoots(ctx.String("acme-ca"))
	}
	return i, cmp.Or(err, ctl.Exclusive(ctx, "node", "selector"))
}

// maxRoots leaves room for a system's whole bundle of CAs.
const maxRoots = 512 << 10

func readRoots(name string) (string, error) {
	file, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }() // it was only read
	text, err := io.ReadAll(io.LimitReader(file, maxRoots+1))
	if err != nil {
		return "", err
	}
	if len(text) > maxRoots {
		return "", fmt.Errorf("cannot use %s: --acme-ca takes certificates in PEM, of up to %d KiB", name, maxRoots>>10)
	}
	return string(text) + "\n", nil // so that an empty file is refused
}

func (a *verbs) showProxy(ctx *ucli.Context, client *apps.Client) error {
	settings, err := client.ProxySettings(ctx.Context)
	if err != nil {
		return err
	}
	all, err := client.List(ctx.Context, "", appstatus.Public)
	if err != nil {
		return err
	}
	a.Sayf("image: %s", settings.Image)
	a.Sayf("ACME server: %s", settings.Directory)
	rows := [][]string{{"NAME", "APPLICATION", "PROXY", "VALID UNTIL", "PROBLEM"}}
	for _, app := range all {
		for _, one := range app.Certificates {
			until := ""
			if !one.Expires.IsZero() {
				until = one.Expires.UTC().Format(time.RFC3339)
			}
			rows = append(rows, []string{one.Host, app.Name, one.Node, until, one.Problem})
		}
	}
	return ctl.PrintRows(a.Out, ctx, all, rows)
}
