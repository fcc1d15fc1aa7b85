package api

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"github.com/corebox-os/corebox/pkg/box/engine"
)

// fits says whether a container is one of those that filters ask for.
func (a *API) fits(f filters, c *engine.Container, r *engine.Record) bool {
	wantsRetired := slices.Contains(f["retired"], "true")
	return r.IsRetired() == wantsRetired &&
		f.any("id", func(v string) bool { return strings.HasPrefix(r.ID, v) }) &&
		f.any("name", func(v string) bool {
			pattern, err := regexp.Compile(v)
			return err == nil && (pattern.MatchString(r.Name) || pattern.MatchString("/"+r.Name))
		}) &&
		f.any("status", func(v string) bool { return string(r.Status) == v }) &&
		f.any("health", func(v string) bool { return v == state(c) }) &&
		f.any("exited", func(v string) bool { return strconv.Itoa(r.ExitCode) == v && r.Status == container.StateExited }) &&
		f.any("ancestor", func(v string) bool { return a.descends(r.ImageID, v) }) &&
		f.any("network", func(v string) bool { return a.connected(r, v) }) &&
		f.any("volume", func(v string) bool {
			return slices.ContainsFunc(r.Mounts, func(m container.MountPoint) bool { return cmp.Or(m.Name, m.Source) == v || m.Destination == v })
		}) &&
		f.any("is-task", func(v string) bool { return v == "false" || v == "0" }) &&
		f.labels(r.Config.Labels)
}

// connected says whether a container is on a network, which is given by name or ID.
func (a *API) connected(r *engine.Record, what string) bool {
	if n, err := a.Engine.Networks.Find(what); err == nil && (r.Networks[n.Name] != nil || r.Networks[n.ID] != nil) {
		return true
	}
	return r.Networks[what] != nil || string(r.Host.NetworkMode) == what
}

// state is how the last checks of a container's health went.
func state(c *engine.Container) string {
	if h := c.Health(); h != nil {
		return string(h.Status)
	}
	return string(container.NoHealthcheck)
}

// descends says whether an image is the one that is meant, or was made of it.
func (a *API) descends(id, from string) bool {
	ancestor, err := a.Engine.Images.Find(from)
	if err != nil {
		return false
	}
	for {
		i, err := a.Engine.Images.Find(id)
		if err != nil || i.ID == ancestor.ID {
			return err == nil
		}
		if id = i.Parent; id == "" {
			return false
		}
	}
}

// around returns the times between which containers must have been made: before that of the
// filter before, after that of since. Zero is no limit.
func (a *API) around(f filters) (newest, oldest time.Time, err error) {
	for name, limit := range map[string]*time.Time{"before": &newest, "since": &oldest} {
		for _, what := range f[name] {
			c, err := a.Engine.Find(what)
			if err != nil {
				return newest, oldest, err
			}
			*limit = c.Record().Created
		}
	}
	return newest, oldest, nil
}

// wantedPorts reads the filters publish and expose: PORT, PORT/PROTOCOL, or a range.
func wantedPorts(f filters) (func(*engine.Record) bool, error) {
	published, exposed := map[network.Port]bool{}, map[network.Port]bool{}
	for name, set := range map[string]map[network.Port]bool{"publish": published, "expose": exposed} {
		for _, text := range f[name] {
			ports, err := network.ParsePortRange(text)
			if err != nil {
				return nil, invalid("invalid filter '%s=%s'", name, text)
			}
			for port := range ports.All() {
				set[port] = true
			}
		}
	}
	return func(r *engine.Record) bool {
		if len(published) > 0 && !slices.ContainsFunc(portSummary(r), func(p container.PortSummary) bool {
			port, ok := network.PortFrom(p.PublicPort, network.IPProtocol(p.Type))
			return ok && published[port]
		}) {
			return false
		}
		for port := range r.Config.ExposedPorts {
			if exposed[port] {
				return true
			}
		}
		return len(exposed) == 0
	}, nil
}

// correctImages gives containers the ID of their image where its name means another by now, or none.
func (a *API) correctImages(list []container.Summary) {
	ids := map[string]string{}
	for at, s := range list {
		if ids[s.Image] == "" {
			if now, err := a.Engine.Images.Find(s.Image); err == nil {
				ids[s.Image] = now.ID.String()
			}
		}
		if s.ImageID != "" && s.ImageID != ids[s.Image] {
			list[at].Image = s.ImageID
		}
	}
}
