package catalog

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	_ "embed"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/gateway"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file drafts the group that runs the proxy for HTTPS. Package ingress configures that proxy on its nodes.

const (
	defaultProxyImage = "docker.io/library/caddy:2.11"
	defaultDirectory  = "https://acme-v02.api.letsencrypt.org/directory"
)

//go:embed proxy.yaml
var proxyProject string

func routesOf(services []project.Service) (routes []project.Route) {
	for _, s := range services {
		for _, route := range s.Routes {
			route.IsUnchecked = route.IsUnchecked || s.Scale() == 0 // nobody is meant to answer
			routes = append(routes, route)
		}
	}
	return project.JoinRoutes(routes)
}

// checkRoutes takes a placed draft.
func (c *Catalog) checkRoutes(ctx context.Context, d Draft) error {
	isProxy, nodes := d.Group == project.ProxyGroup, c.selected(d.Revision)
	switch {
	case isProxy && len(nodes) > project.MaxProxies:
		return fmt.Errorf("the proxy would run on %d nodes, and each needs a certificate of its own; choose up to %d", len(nodes), project.MaxProxies)
	case !isProxy && len(d.Routes) == 0:
		return nil
	case c.allowed != nil && !records.IsServing(c.InEffect(project.ProxyGroup)):
		return errors.New("the proxy for HTTPS does not run; an operator has to make the first deploy that has x-corebox.https")
	}
	for _, name := range slices.Sorted(maps.Keys(c.Live)) {
		n, runsIt := c.Nodes[name], slices.Contains(nodes, name)
		if runsIt && !n.Address.Is4() && !n.SecondAddress.Is4() {
			return fmt.Errorf("the proxy reaches services over IPv4, and %s has no such address", name)
		}
	}
	for _, route := range d.Routes {
		hasItsCertificate := func(old project.Route) bool { return old.Host == route.Host && old.Certificate == route.Certificate }
		if slices.ContainsFunc(c.InEffect(d.Group).Routes, hasItsCertificate) { // a certificate that has expired must not prevent a repair
			continue
		}
		if err := c.checkCertificate(ctx, route, c.ProxyNodes(d)); err != nil {
			return fmt.Errorf("service %s needs the secret %s with its certificate: %w", route.Service, route.Certificate, err)
		}
	}
	if err := c.checkSettings(ctx, d); err != nil {
		return err
	}
	if err := c.checkProxyPorts(ctx, d); err != nil {
		return err
	}
	others := maps.Clone(c.Groups)
	if d.IsRename { // which hands its names over
		delete(others, d.Consents.Adopt)
	}
	for _, name := range d.After {
		delete(others, name)
	}
	return gateway.CheckRoutes(d.Group, d.Routes, others, c.Rollouts)
}

// checkProxyPorts is for a proxy that the draft would start. A node's own plan knows of a proxy that runs.
func (c *Catalog) checkProxyPorts(ctx context.Context, d Draft) error {
	if len(d.Routes) == 0 || records.IsServing(c.InEffect(project.ProxyGroup)) {
		return nil
	}
	services, err := c.servicesOf(ctx, d.Group, d.Text)
	if err != nil {
		return err
	}
	proxies := c.ProxyNodes(d)
	for i, s := range services {
		isBeside := slices.ContainsFunc(c.NodesFor(d.Selector, d.Services[i]), func(node string) bool { return slices.Contains(proxies, node) })
		for _, p := range s.Ports() {
			isOfProxy := p.Protocol == "tcp" && (p.Published == "80" || p.Published == "443")
			if isBeside && isOfProxy && !p.IsPrivate() {
				return fmt.Errorf("service %s publishes the port %s/tcp, which the proxy for HTTPS needs; remove it from ports, and reach the service through x-corebox.https", s.Name, p.Published)
			}
		}
	}
	return nil
}

// CheckCertificateSecret refuses a new value for a secret from which the proxy could no longer serve a name.
func CheckCertificateSecret(ctx context.Context, store clientv3.KV, name string, value []byte) error {
	groups, err := records.List(ctx, store)
	if err != nil {
		return err
	}
	for _, g := range groups {
		for _, route := range g.Goal().Routes {
			var err error
			switch name {
			case route.Certificate:
				err = route.CheckCertificate(value)
			case route.Login.Secret:
				_, err = project.PasswordInSecret(value)
			}
			if err != nil {
				return fmt.Errorf("%s was left as it is, because https://%s cannot use the new value: %w; correct it, or use another secret", name, route.Host, err)
			}
		}
	}
	return nil
}

func (c *Catalog) checkCertificate(ctx context.Context, route project.Route, proxies []string) error {
	if route.Certificate == "" {
		return nil
	}
	text, err := c.secretOfProxies(ctx, route.Certificate, proxies)
	if err != nil || text == nil {
		return err
	}
	return route.CheckCertificate(text)
}

// secretOfProxies fails unless the proxies get a secret. It returns no value to a deployer, for whom only the proxy can check it.
func (c *Catalog) secretOfProxies(ctx context.Context, name string, proxies []string) ([]byte, error) {
	index, err := c.secretIndex(ctx, name)
	if err != nil {
		return nil, err
	}
	if !index.Exists() || index.IsDamaged {
		return nil, errors.New("the cluster does not have it; create it with 'nodectl secret set'")
	}
	for _, node := range proxies {
		if !secret.Earns(c.Nodes[node], index.Value.Selector) {
			return nil, fmt.Errorf("the proxy on %s does not get it; change its selector with 'nodectl secret set --keep-value'", node)
		}
	}
	return c.SecretValue(ctx, name), nil
}

// ProxyNodes takes a placed draft that has routes. The first such draft gets the proxy beside its service.
func (c *Catalog) ProxyNodes(d Draft) []string {
	if proxy := c.InEffect(project.ProxyGroup); proxy.Digest != "" {
		return c.selected(proxy)
	}
	at := slices.IndexFunc(d.Services, func(p project.Placement) bool { return p.Name == d.Routes[0].Service })
	nodes := c.NodesFor(d.Selector, d.Services[at])
	return nodes[:min(len(nodes), 1)]
}

// ProxySettings returns the last settings, also if the proxy has failed or was removed.
func (c *Catalog) ProxySettings(ctx context.Context) (plan.ProxyOptions, error) {
	image, account, err := c.lastProxy(ctx)
	return plan.ProxyOptions{Image: image, Directory: account.Directory}, err
}

func (c *Catalog) lastProxy(ctx context.Context) (image string, account project.ACME, err error) {
	_, last, err := c.pastDataNodes(ctx, project.ProxyGroup)
	if err != nil || len(last) == 0 {
		return defaultProxyImage, project.ACME{Directory: defaultDirectory}, err
	}
	account, err = last[0].ACME()
	if err != nil {
		return "", account, err
	}
	return last[0].Images[0].Name, account, nil
}

// DraftProxy drafts the revision in which the proxy has some options, and runs only if a group has a name, or is about
// to get one for the expected nodes. The draft has no text if nothing has to change.
func (c *Catalog) DraftProxy(ctx context.Context, o plan.ProxyOptions, expected []string, log io.Writer) (Draft, error) {
	isNeeded, now := len(expected) > 0, c.InEffect(project.ProxyGroup)
	for name, g := range c.Groups {
		isNeeded = isNeeded || len(gateway.Routes(g, c.Rollouts[name])) > 0
	}
	switch {
	case o != plan.ProxyOptions{}:
	case isNeeded == records.IsServing(now):
		return Draft{}, nil
	case !isNeeded:
		return c.Stopping(ctx, project.ProxyGroup, nil)
	case now.Digest != "":
		return c.Starting(ctx, project.ProxyGroup, nil)
	case len(expected) > 0:
		o.Node = expected[0]
	}
	d, err := c.readProxy(ctx, o, log)
	switch {
	case err != nil:
	case o.Selector != nil:
		d.Selector = *o.Selector
	case o.Node != "":
		d, err = c.onNode(d, o.Node)
	case d.Number == 1:
		d, err = c.onIdlestNode(ctx, d)
	}
	if err != nil || isNeeded {
		return d, err
	}
	p, err := c.ProjectOf(ctx, d)
	if err != nil {
		return d, err
	}
	return c.rewrite(ctx, p, nil, stop)
}

// readProxy writes the proxy's project to a directory, and reads it as any other.
func (c *Catalog) readProxy(ctx context.Context, o plan.ProxyOptions, log io.Writer) (Draft, error) {
	image, account, err := c.lastProxy(ctx)
	if err != nil {
		return Draft{}, err
	}
	account, err = withOptions(o, account)
	if err != nil {
		return Draft{}, err
	}
	dir, err := os.MkdirTemp("", "appctl")
	if err != nil {
		return Draft{}, err
	}
	defer func() { _ = os.RemoveAll(dir) }() // it has only these files
	settings, _ := json.Marshal(account)     // strings always encode
	image = strings.ReplaceAll(cmp.Or(o.Image, image), "$", "$$")
	for name, text := range map[string]string{
		"compose.yaml": fmt.Sprintf(proxyProject, image, project.ProxyRunDir+"/"+account.ConfigDir(), project.ProxyRunDir, project.ProxyRoots),
		"start.json":   `{"admin": ` + project.ProxyAdmin + "}",
		"roots.pem":    account.Roots,
		"acme.json":    string(settings),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil { // only the owner enters the directory
			return Draft{}, err
		}
		if err := os.Chmod(filepath.Join(dir, name), 0o644); err != nil { // the operator's umask must not keep Caddy from them
			return Draft{}, err
		}
	}
	return c.Read(ctx, project.ProxyGroup, plan.Source{Files: []string{dir}, Log: log, SparesData: o.Image == ""})
}

// withOptions returns the account with the options' server, and with a key.
func withOptions(o plan.ProxyOptions, account project.ACME) (project.ACME, error) {
	if o.Directory != "" && o.Directory != account.Directory {
		account = project.ACME{Directory: o.Directory}
	}
	address, err := url.Parse(account.Directory)
	if err != nil || address.Scheme != "https" || address.Host == "" || address.User != nil || strings.ContainsAny(account.Directory, "{}") {
		return account, errors.New("the ACME server must be the URL of its directory, such as https://ca.example/acme/directory")
	}
	account.Roots = cmp.Or(o.Roots, account.Roots)
	if account.Roots != "" && !x509.NewCertPool().AppendCertsFromPEM([]byte(account.Roots)) {
		return account, errors.New("the file with the ACME server's CA has no certificate in PEM")
	}
	if account.AccountKey != "" {
		return account, nil
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return account, err
	}
	der, err := x509.MarshalECPrivateKey(key)
	account.AccountKey = string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}))
	return account, err
}
