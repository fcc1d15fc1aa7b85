package catalog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// Transfers moves, backs up and restores the data of Compose services, for an operator. Set all its fields.
type Transfers struct {
	*Catalog
	Store  *clientv3.Client
	Author string
	// Dial upgrades a request for a path of a node's noded to a protocol.
	Dial func(ctx context.Context, n registry.Node, path, protocol string) (io.ReadWriteCloser, error)
	// Foresee fails if the nodes expect a draft to.
	Foresee  func(context.Context, Draft) error
	Say      func(line string)
	Progress func(bytes, total int64) // total is an estimate, or 0
}

// A plan is a draft of a Compose project, with its services.
type plan struct {
	draft    Draft
	manifest project.Manifest
	parts    []project.Service
	isFinal  bool // nodes wait for the draft's digest
}

func (c *Catalog) planOf(ctx context.Context, d Draft) (p plan, err error) {
	if !project.IsManifest(d.Text) {
		return p, fmt.Errorf("group %s is no Compose project", d.Group)
	}
	p.draft = d
	p.manifest, err = project.ParseManifest(d.Text)
	if err != nil {
		return p, err
	}
	p.parts, err = c.parts(d.Group).services(ctx, p.manifest)
	return p, err
}

// inEffect drafts a revision that changes nothing.
func (c *Catalog) inEffect(ctx context.Context, group string) (plan, error) {
	if _, _, err := c.History(group); err != nil {
		return plan{}, err
	}
	if c.InEffect(group).Digest == "" {
		return plan{}, fmt.Errorf("group %s has no revision in effect; see 'nodectl group history %[1]s'", group)
	}
	text, err := c.Document(ctx, group, c.InEffect(group))
	if err != nil {
		return plan{}, err
	}
	p, err := c.planOf(ctx, c.Draft(group, text))
	for _, placed := range c.InEffect(group).Services { // which has the homes that the coordinator has added
		if at := p.index(placed.Name); at >= 0 {
			p.manifest.Services[at].Home = placed.Home
		}
	}
	return p, err
}

func (p plan) index(name string) int {
	return slices.IndexFunc(p.parts, func(s project.Service) bool { return s.Name == name })
}

func (p plan) entry(name string) project.Entry { return p.manifest.Services[p.index(name)] }

func (p plan) hasData(name string) bool { return len(p.parts[p.index(name)].Data) > 0 }

func (p plan) entries(names []string) []project.Entry {
	return slices.DeleteFunc(slices.Clone(p.manifest.Services), func(e project.Entry) bool { return !slices.Contains(names, e.Name) })
}

func (p plan) services(names []string) []project.Service {
	return slices.DeleteFunc(slices.Clone(p.parts), func(s project.Service) bool { return !slices.Contains(names, s.Name) })
}

// withSharers adds the services that must be on one node with some others, because they share data. It adds none of apart.
func (p plan) withSharers(named []string, apart ...string) (names []string, err error) {
	add := func(name string) {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	for _, name := range named {
		add(name)
	}
	for i := 0; i < len(names); i++ {
		at := p.index(names[i])
		if at < 0 {
			return nil, fmt.Errorf("group %s has no service %q", p.draft.Group, names[i])
		}
		if p.parts[at].PerNode {
			return nil, fmt.Errorf("service %s has data of its own on each node, which cannot be moved", names[i])
		}
		for _, other := range p.parts {
			if staysWith(other, p.parts[at]) && !slices.Contains(apart, other.Name) {
				add(other.Name)
			}
		}
	}
	return names, nil
}

// staysWith reports whether one of two services mounts the other's data. One with per-node volumes has agreed to
// see only what its node has, unless it writes to the very same place.
func staysWith(other, s project.Service) bool {
	if other.PerNode {
		return slices.ContainsFunc(other.Data, func(data string) bool { return slices.Contains(s.Data, data) })
	}
	return other.SharedWith(s) != "" || s.SharedWith(other) != ""
}

// requireUpdated refuses a node that is down, or whose release has no transfers.
func (c *Catalog) requireUpdated(node string) error {
	_, isMember := c.Nodes[node]
	switch can, isUp := c.Live[node]; {
	case !isMember:
		return registry.UnknownError(node)
	case !isUp:
		return fmt.Errorf("%s is down", node)
	case can.Compose < project.Stopping:
		return fmt.Errorf("this needs release 0.5.0; update %s first", node)
	}
	return nil
}

// assign places a plan, with some services on a node whatever their constraints. Those in replaced get their
// data from elsewhere, so the nodes' guards must not take what is there for a loss.
func (t Transfers) assign(ctx context.Context, p plan, names, replaced []string, to string) (plan, error) {
	if to != "" {
		if err := t.pin(&p, names, to); err != nil {
			return p, err
		}
	}
	t.EmptyVolumes, t.KeepFiles = slices.Concat(t.EmptyVolumes, replaced), slices.Concat(t.KeepFiles, replaced)
	if err := t.skipDoneMigrations(ctx, p); err != nil {
		return p, err
	}
	placed, err := t.Place(ctx, p.draft)
	if err != nil {
		return p, err
	}
	if err := t.Check(ctx, placed); err != nil {
		return p, err
	}
	t.isTransfer = true
	if err := t.Foresee(ctx, placed); err != nil {
		return p, err
	}
	t.Agree(placed.Group, nil) // the nodes have planned without the data that they will get
	return t.planOf(ctx, placed)
}

func (t Transfers) pin(p *plan, names []string, to string) error {
	if err := t.requireUpdated(to); err != nil {
		return err
	}
	if only := p.draft.OnlyNode(); only != "" && only != to {
		return t.repin(p, names, to)
	}
	if !p.draft.Selector.Matches(t.Nodes[to].Labels) {
		return fmt.Errorf("%s is not in group %s, whose selector is %q; give it those labels first", to, p.draft.Group, p.draft.Selector)
	}
	only, err := rollout.ParseSelector(project.NameLabel + "=" + to)
	if err != nil {
		return err
	}
	for _, name := range names {
		p.manifest.Services[p.index(name)].Constraints = only
	}
	p.draft.Text = p.manifest.Encode()
	return nil
}

func (t Transfers) newClient(ctx context.Context) *transfer.Client {
	return transfer.NewClient(ctx, func(node, text string) { t.Say(node + ": " + text) })
}

func (t Transfers) connect(ctx context.Context, client *transfer.Client, group, node string) (*transfer.Session, error) {
	route := project.TransferVerb
	if t.allowed != nil {
		route = project.BackUpVerb
	}
	conn, err := t.Dial(ctx, t.Nodes[node], "/v1/groups/"+group+"/"+route, transfer.Protocol)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to %s: %w", node, err)
	}
	return client.Open(node, conn), nil
}

// commit stores a placed plan, unless the group has changed or a service would get another node by now.
func (t Transfers) commit(ctx context.Context, p plan) (rollout.Revision, error) {
	const attempts = 10
	for range attempts {
		if err := t.Reload(ctx, p.draft); err != nil {
			return rollout.Revision{}, err
		}
		again, err := t.Place(ctx, p.draft)
		if err != nil {
			return rollout.Revision{}, err
		}
		for i, s := range again.Services {
			if p.hasData(s.Name) && s.Home != p.draft.Services[i].Home {
				return rollout.Revision{}, fmt.Errorf("the node of service %s has changed meanwhile", s.Name)
			}
		}
		if p.isFinal && again.Digest != p.draft.Digest {
			return rollout.Revision{}, errors.New("the cluster has changed meanwhile; repeat the command")
		}
		r, _, err := t.Set(ctx, again, t.Author)
		if err != nil && !errors.Is(err, ErrStale) {
			return r, fmt.Errorf("%w; 'nodectl group history %s' shows whether revision %d was stored", err, p.draft.Group, p.draft.Number)
		}
		if err == nil {
			return r, nil
		}
	}
	return rollout.Revision{}, errClaimLost
}
