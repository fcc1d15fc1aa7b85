package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"strconv"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/portrange"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

// This file reads an application's project, and describes the states that package plan compares.

// Identify finds a Compose project as `docker compose` does, without a cluster. It has no files if there is none.
func Identify(ctx context.Context, s plan.Source) (project.Identity, error) {
	loaded, err := AskLoader(ctx, project.LoadRequest{Identify: true, Files: s.Files, Dir: s.Dir, EnvFiles: s.EnvFiles}, s.Log)
	return loaded.Identity, err
}

// AskLoader is for a request that exports no image.
func AskLoader(ctx context.Context, request project.LoadRequest, log io.Writer) (project.Loaded, error) {
	spool, err := os.Open(os.DevNull)
	if err != nil {
		return project.Loaded{}, err
	}
	defer func() { _ = spool.Close() }() // it was not written
	return helpercall.Load(ctx, request, spool, log)
}

// ReadApplication is Read for a Compose project. A new project whose files do not say where it runs gets one node: the given node, if any.
func (c *Catalog) ReadApplication(ctx context.Context, name string, s plan.Source, node string, consents project.Consents) (Draft, error) {
	if r := c.InEffect(name); r.Digest != "" && len(r.Services) == 0 {
		return Draft{}, fmt.Errorf("%s is a group with a config for nodes; give the application another name with -p", name)
	}
	if name == project.ProxyGroup {
		return Draft{}, fmt.Errorf("%s is the proxy for HTTPS; change it with 'appctl https'", name)
	}
	d, options, err := c.read(ctx, name, source{Source: s, isCompose: true, needsHistory: true})
	if err != nil {
		return d, err
	}
	d.Consents = consents
	p, err := c.ProjectOf(ctx, d)
	if err != nil {
		return d, err
	}
	isPlaced := options.Selector != nil || p.hasPlacement()
	if isPlaced && options.Selector == nil && d.declared().OnlyNode() != "" { // a wider selector also widens what its deployers may do
		const format = "%s runs on %s alone, and the file now chooses nodes for its services; say which nodes it may use with x-corebox.selector, such as %q, or \"\" for all"
		return d, fmt.Errorf(format, name, d.OnlyNode(), d.Selector)
	}
	if err := c.takeFileOptions(ctx, &d, options); err != nil {
		return d, err
	}
	switch {
	case isPlaced && node != "":
		return d, errors.New("the project says where it runs; leave --node out, or remove its selector, constraints and standbys")
	case node != "":
		return c.onNode(d, node)
	case isPlaced, d.Number > 1:
		return d, nil
	case d.Consents.Adopt != "" && len(c.Nodes) > 1:
		return d, fmt.Errorf("name the node that has the data of %s with --node", d.Consents.Adopt)
	}
	return c.onIdlestNode(ctx, d)
}

// urlsOf returns the public ports of a service on the first of its nodes. Only a port's number hints at its protocol.
func (c *Catalog) urlsOf(s project.Service, nodes []string) (urls []string) {
	schemes := map[uint16]string{80: "http", 3000: "http", 5000: "http", 8000: "http", 8080: "http", 443: "https", 8443: "https"}
	var ports []netip.AddrPort
	var targets []uint16
	for _, p := range s.Ports() {
		number, err := strconv.ParseUint(p.Published, 10, 16)
		address, _ := netip.ParseAddr(p.HostIP) // without one it is on all addresses
		if err != nil || number == 0 || address.IsLoopback() || p.Protocol != "tcp" || len(nodes) == 0 {
			continue
		}
		if !address.IsValid() || address.IsUnspecified() {
			address = c.Nodes[nodes[0]].Address
		}
		ports, targets = append(ports, netip.AddrPortFrom(address, uint16(number))), append(targets, p.Target)
	}
	for _, r := range portrange.Join(ports, func(p netip.AddrPort) (netip.Addr, uint16) { return p.Addr(), p.Port() }) {
		if r.First == r.Last {
			urls = append(urls, cmp.Or(schemes[targets[r.First]], "tcp")+"://"+ports[r.First].String())
		} else {
			urls = append(urls, fmt.Sprintf("tcp://%s-%d", ports[r.First], ports[r.Last].Port()))
		}
	}
	return slices.Compact(urls) // a port may be on both 0.0.0.0 and [::]
}

func jobsAndLocksOf(services []project.Service) (jobs []string, locks map[string]string) {
	locks = map[string]string{}
	for _, s := range services {
		if s.Tasks().Job != nil {
			jobs = append(jobs, s.Name)
		}
		if s.Lock != nil {
			locks[s.Name] = s.Lock.Name
		}
	}
	return jobs, locks
}

// StateOf describes a revision, or a placed draft. The state of a config for nodes, or of a deletion, has no services.
func (c *Catalog) StateOf(ctx context.Context, d Draft) (plan.State, error) {
	state := plan.State{Name: d.Group, Revision: d.Revision}
	if !project.IsManifest(d.Text) {
		return state, nil
	}
	p, err := c.ProjectOf(ctx, d)
	if err != nil {
		return state, err
	}
	for i, definition := range p.Services {
		entry := p.Manifest.Services[i]
		if i < len(d.Services) { // which has the data nodes that the coordinator has added
			entry.Placement = d.Services[i]
		}
		s := plan.Service{Service: definition, Nodes: c.NodesFor(d.Selector, entry.Placement), IsSkipped: entry.IsSkipped}
		s.After, s.IsBalanced = entry.After, entry.Balanced
		if d.Group != project.ProxyGroup { // which responds only to its names
			s.URLs = c.urlsOf(definition, s.Nodes)
		}
		state.Services = append(state.Services, s)
	}
	return state, nil
}

// StateAt is StateOf for a stored revision.
func (c *Catalog) StateAt(ctx context.Context, name string, r rollout.Revision) (plan.State, error) {
	text, err := c.Document(ctx, name, r)
	if err != nil {
		return plan.State{Name: name, Revision: r}, err
	}
	return c.StateOf(ctx, Draft{Group: name, Revision: r, Text: text})
}

// Services describes the revision in effect.
func (c *Catalog) Services(ctx context.Context, name string) ([]plan.ServicePlan, error) {
	if _, err := c.Current(ctx, name); err != nil {
		return nil, err
	}
	now, err := c.StateAt(ctx, name, c.InEffect(name))
	return plan.Compare(now, now), err
}
