package nodectl

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/nodectl/internal/appstatus"
	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/cluster/group"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
)

func (a *appVerbs) httpsCommand() *ucli.Command {
	return &ucli.Command{
		Name: "https", Usage: "Show or change the proxy that serves x-corebox.https for all applications", Description: "appctl https\nappctl https --selector https=yes",
		Flags: []ucli.Flag{
			&ucli.StringFlag{Name: "node", Usage: "run it on the node `NAME`"},
			&ucli.GenericFlag{Name: "selector", Aliases: []string{"l"}, Value: new(allTerms), Usage: "run it on up to three nodes, which have these `LABELS`"},
			&ucli.StringFlag{Name: "image", Usage: "an `IMAGE` with Caddy 2.11 or later"},
			&ucli.StringFlag{Name: "acme-server", Usage: "the `URL` of an ACME directory, instead of Let's Encrypt"},
			&ucli.StringFlag{Name: "acme-ca", Usage: "trust the CA in `FILE` for the connection to that server"},
		},
		Action: func(ctx *ucli.Context) error {
			o, err := proxyOptions(ctx)
			if err != nil {
				return err
			}
			return withStore(ctx, func(store *clientv3.Client) error {
				if err := a.adjustProxy(ctx, store, o, nil); err != nil {
					return explainStore(ctx, err)
				}
				return explainStore(ctx, a.showProxy(ctx, store))
			})
		},
	}
}

func proxyOptions(ctx *ucli.Context) (group.ProxyOptions, error) {
	o := group.ProxyOptions{Node: ctx.String("node"), Image: ctx.String("image"), Directory: ctx.String("acme-server")}
	for _, name := range []string{"node", "image", "acme-server"} {
		if ctx.IsSet(name) && ctx.String(name) == "" {
			return o, cli.Usagef("--%s needs a value", name)
		}
	}
	if ctx.IsSet("selector") {
		selector, err := rollout.ParseSelector(ctx.String("selector"))
		if err != nil {
			return o, cli.Usagef("%w", err)
		}
		o.Selector = &selector
	}
	if ctx.IsSet("acme-ca") {
		text, err := os.ReadFile(ctx.String("acme-ca"))
		if err != nil {
			return o, err
		}
		o.Roots = string(text) + "\n" // so that an empty file is refused
	}
	return o, exclusive(ctx, "node", "selector")
}

func (a *appVerbs) showProxy(ctx *ucli.Context, store *clientv3.Client) error {
	c, err := a.open(ctx, store)
	if err != nil {
		return err
	}
	settings, err := c.ProxySettings(ctx.Context)
	if err != nil {
		return err
	}
	apps, err := readApplications(ctx, store, "", appstatus.Public)
	if err != nil {
		return err
	}
	a.say("image: %s", settings.Image)
	a.say("ACME server: %s", settings.Directory)
	rows := [][]string{{"NAME", "APPLICATION", "PROXY", "VALID UNTIL", "PROBLEM"}}
	for _, app := range apps {
		for _, one := range app.Certificates {
			until := ""
			if !one.Expires.IsZero() {
				until = one.Expires.UTC().Format(time.RFC3339)
			}
			rows = append(rows, []string{one.Host, app.Name, one.Node, until, one.Problem})
		}
	}
	return printRows(a.Out, ctx, apps, rows)
}

// prepareProxy starts the proxy before a rollout that needs it. finish stops it if no name is left afterwards.
func (g groupVerbs) prepareProxy(ctx *ucli.Context, store *clientv3.Client, c *group.Catalog, d group.Draft) (finish func(), err error) {
	nodes, isConcerned, err := c.ProxiesFor(ctx.Context, d)
	if err != nil || !isConcerned {
		return func() {}, err
	}
	if len(nodes) > 0 {
		if err := g.adjustProxy(ctx, store, group.ProxyOptions{}, nodes); err != nil {
			return nil, fmt.Errorf("%s was left as it is, because the proxy for HTTPS cannot start: %w", d.Group, err)
		}
	}
	return func() {
		if err := g.adjustProxy(ctx, store, group.ProxyOptions{}, nil); err != nil {
			g.warnf("cannot update the proxy for HTTPS; run 'appctl https': %v", err)
		}
	}, nil
}

// adjustProxy has a catalog of its own, because the consents of a command are for its application.
func (g groupVerbs) adjustProxy(ctx *ucli.Context, store *clientv3.Client, o group.ProxyOptions, expected []registry.Node) error {
	c, err := g.open(ctx, store)
	if err != nil {
		return err
	}
	c.Warn = nil // they would advise changes to a file that nobody has
	d, err := c.DraftProxy(ctx.Context, o, expected, io.Discard)
	if err != nil || d.Text == nil {
		return err
	}
	return g.rollOut(ctx, store, c, d)
}

// presentProxy is the part of a plan about HTTPS.
func (a *appVerbs) presentProxy(ctx *ucli.Context, c *group.Catalog, d group.Draft, p group.Plan) error {
	nodes, isOperator, err := c.ProxiesFor(ctx.Context, d)
	if err != nil || len(nodes) == 0 {
		return err
	}
	var places []string
	for _, n := range nodes {
		places = append(places, fmt.Sprintf("%s (%s)", n.Name, n.Address))
	}
	for _, s := range p.Services {
		for _, host := range s.Hosts {
			a.say("https: %s has to lead to the ports 80 and 443 of %s", host, strings.Join(places, ", "))
		}
	}
	if !isOperator {
		return nil
	}
	settings, err := c.ProxySettings(ctx.Context)
	if err == nil {
		a.say("https: a name without its own certificate gets one from %s, under that CA's terms", settings.Directory)
	}
	return err
}

// awaitCertificates returns an application once each proxy has its certificates, or knows why not.
func awaitCertificates(ctx *ucli.Context, store *clientv3.Client, name string) (appstatus.Application, error) {
	const patience = 2 * time.Minute // longer than a proxy's own
	for began := time.Now(); ; time.Sleep(time.Second) {
		app, err := readApplication(ctx, store, name, appstatus.Brief)
		if err != nil || !slices.ContainsFunc(app.Certificates, appstatus.Certificate.IsPending) || time.Since(began) > patience {
			return app, err
		}
	}
}
