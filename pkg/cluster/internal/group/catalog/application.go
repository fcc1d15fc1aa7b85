package catalog

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// This file has what appctl needs beyond the verbs of nodectl group.

type (
	// An Identity is the name, the context and the files of a Compose project.
	Identity = project.Identity
	// Vitals are a line of noded's response to /v1/groups/NAME/vitals.
	Vitals = project.Vitals
	// Stored is a line of noded's response to /v1/groups/NAME/data.
	Stored = project.Stored
)

// Identify finds a Compose project as `docker compose` does, without a cluster. It has no files if there is none.
func (s Source) Identify(ctx context.Context) (Identity, error) {
	loaded, err := askLoader(ctx, project.LoadRequest{Identify: true, Files: s.Files, Dir: s.Dir, EnvFiles: s.EnvFiles}, s.Log)
	return loaded.Identity, err
}

// askLoader is for a request that exports no image.
func askLoader(ctx context.Context, request project.LoadRequest, log io.Writer) (project.Loaded, error) {
	spool, err := os.Open(os.DevNull)
	if err != nil {
		return project.Loaded{}, err
	}
	defer func() { _ = spool.Close() }() // it was not written
	return project.Load(ctx, request, spool, log)
}

// addImages tells a request what its tags have stood for so far.
func (c *Catalog) addImages(ctx context.Context, request *project.LoadRequest, s Source) (err error) {
	if !s.Pull {
		request.Pinned = c.pinnedImages(ctx, request.Group)
	}
	if s.SparesData {
		request.Kept, err = c.imagesOnData(ctx, request.Group)
	}
	return err
}

// imagesOnData returns, by their tags, the images of the services that have data. That outlasts a deletion, as the data does.
func (c *Catalog) imagesOnData(ctx context.Context, name string) (map[string]project.Image, error) {
	_, last, err := c.pastHomes(ctx, name)
	if err != nil || c.Rollouts[name].Stable.Number == 0 { // no image has worked yet
		return nil, err
	}
	images, pinned := map[string]project.Image{}, c.pinnedImages(ctx, name)
	for _, s := range last {
		if len(s.Data) == 0 || s.Once || len(s.Images[0].Blobs) > 0 {
			continue
		}
		image := s.Images[0]
		if running, found := pinned[image.Name]; found {
			image = running
		}
		images[image.Name] = image
	}
	return images, nil
}

// OnlyNode returns the node of a draft whose selector is just that node's name, or "".
func (d Draft) OnlyNode() string {
	name, isByName := strings.CutPrefix(d.Selector.String(), project.NameLabel+"=")
	if !isByName || len(d.Selector) > 1 {
		return ""
	}
	return name
}

// onNode returns a draft that selects one node.
func (c *Catalog) onNode(d Draft, node string) (_ Draft, err error) {
	if _, exists := c.Nodes[node]; !exists {
		return d, registry.UnknownError(node)
	}
	d.Selector, err = rollout.ParseSelector(project.NameLabel + "=" + node)
	return d, err
}

// ReadApplication is Read for a Compose project. A new one whose files do not say where it runs gets one node: the given one, if any.
func (c *Catalog) ReadApplication(ctx context.Context, name string, s Source, node string) (Draft, error) {
	if r := c.InEffect(name); r.Digest != "" && len(r.Services) == 0 {
		return Draft{}, fmt.Errorf("%s is a group with a config for nodes; give the application another name with -p", name)
	}
	if name == project.ProxyGroup {
		return Draft{}, fmt.Errorf("%s is the proxy for HTTPS; change it with 'appctl https'", name)
	}
	s.isCompose = true
	d, options, err := c.read(ctx, name, s)
	if err != nil {
		return d, err
	}
	p, err := c.planOf(ctx, d)
	if err != nil {
		return d, err
	}
	c.warnOfTried(ctx, p)
	isPlaced := options.Selector != nil || p.hasPlacement()
	if isPlaced && options.Selector == nil && d.OnlyNode() != "" { // a wider selector also widens what its deployers may do
		const format = "%s runs on %s alone, and the file now places its services; say which nodes it may use with x-corebox.selector, such as %q, or \"\" for all"
		return d, fmt.Errorf(format, name, d.OnlyNode(), d.Selector)
	}
	takeOptions(&d.Revision, options)
	switch {
	case isPlaced && node != "":
		return d, errors.New("the project says where it runs; leave --node out, or remove its selector, constraints and standbys")
	case node != "":
		return c.onNode(d, node)
	case isPlaced, d.Number > 1:
		return d, nil
	case c.Adopt != "" && len(c.Nodes) > 1:
		return d, fmt.Errorf("name the node that has the data of %s with --node", c.Adopt)
	}
	return c.onIdlestNode(ctx, d)
}

func (p plan) hasPlacement() bool {
	return slices.ContainsFunc(p.parts, func(s project.Service) bool {
		var deploy struct{ Mode string }
		_ = json.Unmarshal(s.Definition["deploy"], &deploy) // most have none
		return len(p.entry(s.Name).Constraints) > 0 || s.Lock != nil || s.PerNode || deploy.Mode == "global"
	})
}

// onIdlestNode takes the node with the fewest groups, of those that are up and can have the project.
func (c *Catalog) onIdlestNode(ctx context.Context, d Draft) (Draft, error) {
	var refusal error
	for _, node := range slices.SortedFunc(maps.Keys(c.Live), func(a, b string) int {
		return cmp.Or(len(c.Progress[a].Held)-len(c.Progress[b].Held), strings.Compare(a, b))
	}) {
		pinned, err := c.onNode(d, node)
		if err == nil {
			_, err = c.Place(ctx, pinned)
		}
		if err == nil {
			return pinned, nil
		}
		refusal = cmp.Or(refusal, err)
	}
	return d, cmp.Or(refusal, errors.New("no node is up; see 'nodectl nodes'"))
}

// Services describes the revision in effect.
func (c *Catalog) Services(ctx context.Context, name string) ([]ServicePlan, error) {
	p, err := c.inEffect(ctx, name)
	if err != nil {
		return nil, err
	}
	p.draft.Revision = c.InEffect(name)
	return c.planServices(ctx, p.draft, p.draft.Text)
}

// urlsOf returns the public ports of a service on the first of its nodes. Only a port's number hints at its protocol.
func (c *Catalog) urlsOf(s project.Service, nodes []string) (urls []string) {
	schemes := map[uint16]string{80: "http", 3000: "http", 5000: "http", 8000: "http", 8080: "http", 443: "https", 8443: "https"}
	for _, p := range s.Ports() {
		number, err := strconv.ParseUint(p.Published, 10, 16)
		address, _ := netip.ParseAddr(p.HostIP) // without one it is on all addresses
		if err != nil || number == 0 || address.IsLoopback() || p.Protocol != "tcp" || len(nodes) == 0 {
			continue
		}
		if !address.IsValid() || address.IsUnspecified() {
			address = c.Nodes[nodes[0]].Address
		}
		urls = append(urls, cmp.Or(schemes[p.Target], "tcp")+"://"+netip.AddrPortFrom(address, uint16(number)).String())
	}
	return urls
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
