package agent

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/box/confine"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/egress"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// confinedPorts tells boxd where the services of the node's confined applications are, so that they reach each other across nodes.
// It also follows each application during its turn, because only the turn finds out whether that is confined.
type confinedPorts struct {
	env   *Env
	ctx   context.Context
	stop  func()
	tasks sync.WaitGroup

	mu        sync.Mutex
	ports     confine.Ports
	following map[string]context.CancelFunc // by application
}

// followConfined keeps the stored ports of an application until the store has told others.
func followConfined(ctx context.Context, env *Env) *confinedPorts {
	ctx, cancel := context.WithCancel(ctx)
	c := &confinedPorts{env: env, ctx: ctx, ports: confine.Ports{}, following: map[string]context.CancelFunc{}}
	c.stop = func() {
		cancel()
		c.tasks.Wait()
	}
	maps.Copy(c.ports, confine.ReadPorts(string(env.Root)))
	known := slices.Collect(maps.Keys(c.ports))
	for _, l := range projectdir.Locals(string(env.Root)) {
		known = append(known, l.Group)
	}
	for _, group := range known {
		c.review(group)
	}
	return c
}

func (c *confinedPorts) around(machine follower.Machine) follower.Machine {
	return func(ctx context.Context, request follower.Request) (follower.Reply, error) {
		for _, d := range request.Trial.Documents {
			if project.IsManifest(d.Text) {
				c.setFollowed(d.Group, true)
			}
			defer c.review(d.Group)
		}
		if request.Project != "" && request.Verb == follower.Revert {
			defer c.review(request.Project)
		}
		return machine(ctx, request)
	}
}

// review follows an application if one of its services on this node is confined.
func (c *confinedPorts) review(group string) {
	l := projectdir.Local{Root: string(c.env.Root), Group: group}
	a, _ := l.Assignment() // package census reports what is damaged
	c.setFollowed(group, slices.ContainsFunc(l.Definitions(a), func(s project.Service) bool { return s.Egress() == egress.Confined }))
}

func (c *confinedPorts) setFollowed(group string, isWanted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	end := c.following[group]
	if isWanted && end == nil {
		ctx, cancel := context.WithCancel(c.ctx)
		c.following[group] = cancel
		c.follow(ctx, group)
	}
	if !isWanted && end != nil {
		end()
		delete(c.following, group)
	}
	if !isWanted {
		c.set(group, nil)
	}
}

func (c *confinedPorts) follow(ctx context.Context, group string) {
	var rollouts map[string]rollout.Rollout
	var instances map[string]service.Instance
	update := func(change func()) {
		c.mu.Lock()
		defer c.mu.Unlock()
		change()
		if ctx.Err() == nil && rollouts != nil && instances != nil {
			c.set(group, ownPorts(group, rollouts[""], slices.Collect(maps.Values(instances))))
		}
	}
	c.tasks.Go(func() {
		followRecords(ctx, c.env, layout.GroupRollouts+group, func(now map[string]rollout.Rollout) { update(func() { rollouts = now }) })
	})
	c.tasks.Go(func() {
		followRecords(ctx, c.env, service.Prefix+registeredName(group, ""), func(now map[string]service.Instance) { update(func() { instances = now }) })
	})
}

// set only logs an error: a full disk is reported elsewhere, and the next change tries again. The caller holds mu.
func (c *confinedPorts) set(group string, ports []confine.Port) {
	if _, had := c.ports[group]; !had && len(ports) == 0 {
		return
	}
	c.ports[group] = ports
	if len(ports) == 0 {
		delete(c.ports, group)
	}
	if err := c.ports.Save(string(c.env.Root)); err != nil {
		c.env.Log.WithError(err).WithField("application", group).Error("a confined application may not reach its services on other nodes")
	}
}

func registeredName(group, name string) string {
	return strings.NewReplacer("_", "-", ".", "-").Replace(strings.ToLower(group + "-" + name))
}

// ownPorts returns where the names of an application's services lead, sorted. Another application's name may begin with this one's.
func ownPorts(group string, r rollout.Rollout, instances []service.Instance) (all []confine.Port) {
	services := slices.Concat(r.Target.Services, r.Stable.Services)
	for _, i := range instances {
		isOwn := slices.ContainsFunc(services, func(p project.Placement) bool {
			name := registeredName(group, p.Name)
			return i.Service == name || i.Service == name+"-"+strconv.Itoa(int(i.Target))
		})
		if !isOwn {
			continue
		}
		for _, address := range i.Addresses {
			all = append(all, confine.Port{Address: netip.AddrPortFrom(address, i.Port), UDP: i.Protocol == service.UDP})
		}
	}
	slices.SortFunc(all, func(a, b confine.Port) int {
		return cmp.Or(a.Address.Compare(b.Address), strings.Compare(strconv.FormatBool(a.UDP), strconv.FormatBool(b.UDP)))
	})
	return slices.Compact(all)
}
