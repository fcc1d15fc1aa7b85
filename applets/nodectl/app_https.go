package nodectl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/cluster/apps"
	"github.com/corebox-os/corebox/pkg/cluster/group"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
)

func (a *appVerbs) httpsCommand() *ucli.Command {
	return &ucli.Command{
		Name: "https", Usage: "Show or change the proxy that serves x-corebox.https for all applications", Description: "appctl https\nappctl https --selector https=yes",
		Flags: []ucli.Flag{
			&ucli.StringFlag{Name: "node", Usage: "run it on the node `NAME`"},
			&ucli.GenericFlag{Name: "selector", Aliases: []string{"l"}, Value: new(ctl.AllTerms), Usage: "run it on up to three nodes, which have these `LABELS`"},
			&ucli.StringFlag{Name: "image", Usage: "an `IMAGE` with Caddy 2.11 or later"},
			&ucli.StringFlag{Name: "acme-server", Usage: "the `URL` of an ACME directory, instead of Let's Encrypt"},
			&ucli.StringFlag{Name: "acme-ca", Usage: "trust the CA in `FILE` for the connection to that server"},
			yesFlag(),
		},
		Action: func(ctx *ucli.Context) error {
			o, err := proxyOptions(ctx)
			if err != nil {
				return err
			}
			return ctl.WithStore(ctx, func(store *clientv3.Client) error {
				if err := a.changeProxy(ctx, store, o); err != nil {
					return ctl.ExplainStore(ctx, err)
				}
				return ctl.ExplainStore(ctx, a.showProxy(ctx, store))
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
	return o, ctl.Exclusive(ctx, "node", "selector")
}

// openQuietly returns a catalog without warnings, which would advise changes to a file that nobody has.
func (g groupVerbs) openQuietly(ctx *ucli.Context, store *clientv3.Client) (*group.Catalog, error) {
	c, err := g.open(ctx, store)
	if err == nil {
		c.Warn = nil
	}
	return c, err
}

// changeProxy takes a change back after which a name is no longer served.
func (a *appVerbs) changeProxy(ctx *ucli.Context, store *clientv3.Client, o group.ProxyOptions) error {
	if o == (group.ProxyOptions{}) {
		return nil
	}
	c, err := a.openQuietly(ctx, store)
	if err != nil {
		return err
	}
	d, err := c.DraftProxy(ctx.Context, o, nil, io.Discard)
	if err != nil {
		return err
	}
	found, err := readApplications(ctx, store, "", apps.Public)
	if err != nil {
		return err
	}
	served, earlier := servedNames(found), c.InEffect(d.Group).Number
	if len(served) > 0 {
		a.say("this can interrupt %s", strings.Join(served, ", "))
		if err := a.agree(ctx, "can interrupt those sites"); err != nil {
			return err
		}
	}
	if err := a.rollOut(ctx, store, c, d); err != nil {
		return err
	}
	found, err = awaitCertificates(ctx, store, "")
	for _, one := range certificatesOf(found) {
		if slices.Contains(served, one.Host) && !slices.Contains(servedNames(found), one.Host) {
			a.say("%s", one)
			return a.takeBack(ctx, store, d.Group, earlier)
		}
	}
	return err
}

func (a *appVerbs) takeBack(ctx *ucli.Context, store *clientv3.Client, proxy string, revision int) error {
	c, err := a.openQuietly(ctx, store)
	if err != nil {
		return err
	}
	d, err := c.Rollback(ctx.Context, proxy, revision)
	if err == nil {
		err = a.rollOut(ctx, store, c, d)
	}
	if err != nil {
		return fmt.Errorf("cannot take the change back; run 'appctl rollback -p %s %d': %w", proxy, revision, err)
	}
	_, err = awaitCertificates(ctx, store, "")
	return errors.Join(errors.New("the proxy has its earlier settings again, because a site did not work with the new ones"), err)
}

func certificatesOf(found []apps.Application) (all []apps.Certificate) {
	for _, app := range found {
		all = append(all, app.Certificates...)
	}
	return all
}

// servedNames returns those that work on at least one proxy.
func servedNames(found []apps.Application) (names []string) {
	for _, c := range certificatesOf(found) {
		if c.Valid {
			names = append(names, c.Host)
		}
	}
	return slices.Compact(names)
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
	found, err := readApplications(ctx, store, "", apps.Public)
	if err != nil {
		return err
	}
	a.say("image: %s", settings.Image)
	a.say("ACME server: %s", settings.Directory)
	rows := [][]string{{"NAME", "APPLICATION", "PROXY", "VALID UNTIL", "PROBLEM"}}
	for _, app := range found {
		for _, one := range app.Certificates {
			until := ""
			if !one.Expires.IsZero() {
				until = one.Expires.UTC().Format(time.RFC3339)
			}
			rows = append(rows, []string{one.Host, app.Name, one.Node, until, one.Problem})
		}
	}
	return ctl.PrintRows(a.Out, ctx, found, rows)
}

// prepareProxy starts the proxy before a rollout that needs it. finish stops it if no name is left afterwards.
func (g groupVerbs) prepareProxy(ctx *ucli.Context, store *clientv3.Client, c *group.Catalog, d group.Draft) (finish func(), err error) {
	nodes, isConcerned, err := c.ProxiesFor(ctx.Context, d)
	if err != nil || !isConcerned {
		return func() {}, err
	}
	if len(nodes) > 0 {
		if err := g.adjustProxy(ctx, store, nodes); err != nil {
			return nil, fmt.Errorf("%s was left as it is, because the proxy for HTTPS cannot start: %w", d.Group, err)
		}
	}
	return func() {
		if err := g.adjustProxy(ctx, store, nil); err != nil && ctx.Err() == nil { // after an interrupt the rollout goes on
			g.warnf("cannot stop the proxy for HTTPS, if no name needs it: %v", err)
		}
	}, nil
}

// serveRestored starts the proxy AFTER a restore, which chooses the revision and its node by itself.
func (g groupVerbs) serveRestored(ctx *ucli.Context, store *clientv3.Client, name string) error {
	c, err := g.openQuietly(ctx, store)
	if err != nil || len(c.InEffect(name).Routes) == 0 {
		return err
	}
	text, err := c.Document(ctx.Context, name, c.InEffect(name))
	if err != nil {
		return err
	}
	nodes, _, err := c.ProxiesFor(ctx.Context, c.Draft(name, text))
	if err == nil {
		err = g.adjustProxy(ctx, store, nodes)
	}
	if err != nil {
		return fmt.Errorf("%s is restored, but the proxy for HTTPS cannot start: %w", name, err)
	}
	for _, n := range nodes {
		g.say("https: the names of %s have to lead to %s (%s); 'appctl https' lists their certificates", name, n.Name, n.Address)
	}
	return nil
}

// adjustProxy has a catalog of its own, because the consents of a command are for its application.
func (g groupVerbs) adjustProxy(ctx *ucli.Context, store *clientv3.Client, expected []registry.Node) error {
	c, err := g.openQuietly(ctx, store)
	if err != nil {
		return err
	}
	d, err := c.DraftProxy(ctx.Context, group.ProxyOptions{}, expected, io.Discard)
	if err != nil || d.Text == nil {
		return err
	}
	return g.rollOut(ctx, store, c, d)
}

// foreseeProxy fails if a draft needs the proxy, and that could not start. A real deploy finds that in prepareProxy.
func (g groupVerbs) foreseeProxy(ctx *ucli.Context, store *clientv3.Client, c *group.Catalog, d group.Draft) error {
	nodes, isConcerned, err := c.ProxiesFor(ctx.Context, d)
	if err != nil || !isConcerned || len(nodes) == 0 {
		return err
	}
	own, err := g.openQuietly(ctx, store)
	if err != nil {
		return err
	}
	proxy, err := own.DraftProxy(ctx.Context, group.ProxyOptions{}, nodes, io.Discard)
	if err != nil || proxy.Text == nil {
		return err
	}
	return g.foresee(ctx.Context, own, proxy)
}

// presentDropped prints the names that a draft takes away, and returns that as a risk, or "".
func (a *appVerbs) presentDropped(ctx *ucli.Context, c *group.Catalog, d group.Draft) (risk string, err error) {
	names, err := c.DroppedNames(ctx.Context, d)
	if err != nil || len(names) == 0 {
		return "", err
	}
	for _, name := range names {
		a.say("https: %s will no longer be served", name)
	}
	return "stops serving " + ctl.SomeNames(names), nil
}

// presentProxy is the part of a plan about HTTPS.
func (a *appVerbs) presentProxy(ctx *ucli.Context, c *group.Catalog, d group.Draft, p group.Plan) error {
	nodes, isOperator, err := c.ProxiesFor(ctx.Context, d)
	hasNewNames := slices.ContainsFunc(p.Services, func(s group.ServicePlan) bool {
		return len(s.Hosts) > 0 && (slices.Contains(s.Changes, "added") || slices.Contains(s.Changes, "x-corebox.https"))
	})
	if err != nil || len(nodes) == 0 || !hasNewNames {
		return err
	}
	lookups, cancel := context.WithTimeout(ctx.Context, 3*time.Second)
	defer cancel()
	var places []string
	for _, n := range nodes {
		places = append(places, fmt.Sprintf("%s (%s)", n.Name, n.Address))
	}
	for _, s := range p.Services {
		for _, host := range s.Hosts {
			a.say("https: %s has to lead to the ports 80 and 443 of %s%s", host, strings.Join(places, ", "), describeRecords(lookups, host, nodes))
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

// describeRecords returns "" if a name leads only to the proxies, or if the resolver does not say.
func describeRecords(ctx context.Context, host string, proxies []registry.Node) string {
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host+".")
	if failure, is := errors.AsType[*net.DNSError](err); is && failure.IsNotFound {
		return "; it has no DNS record yet"
	}
	for _, address := range found {
		address = address.Unmap()
		if !slices.ContainsFunc(proxies, func(n registry.Node) bool { return n.Address == address || n.SecondAddress == address }) {
			return fmt.Sprintf("; it resolves to %s, which has to forward them", address)
		}
	}
	return ""
}

// awaitCertificates returns one application, or all for "", once each proxy has their certificates or knows why not.
func awaitCertificates(ctx *ucli.Context, store *clientv3.Client, name string) ([]apps.Application, error) {
	const patience = 2 * time.Minute // longer than a proxy's own
	for began := time.Now(); ; time.Sleep(time.Second) {
		found, err := readApplications(ctx, store, name, apps.Public)
		if err != nil || !slices.ContainsFunc(certificatesOf(found), apps.Certificate.IsPending) || time.Since(began) > patience {
			return found, err
		}
	}
}
