package facts

import (
	"context"
	"path"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/internal/oldproxy"
	"github.com/corebox-os/corebox/pkg/app/oldsite"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// noteOldProxies adds the x-corebox lines that take the place of the settings for another proxy.
func (r *Reader) noteOldProxies(ctx context.Context, c *Change) {
	if !c.IsRevision || !c.NamesOldProxy() {
		return
	}
	for name := range r.Catalog.Groups {
		if name == c.Now.Name || r.Catalog.IsDeployer() || len(r.Catalog.InEffect(name).Services) == 0 {
			continue
		}
		for _, s := range r.Catalog.ServicesAt(ctx, name, r.Catalog.InEffect(name)) {
			if proxy := oldproxy.OfImage(s.ImageName()); proxy != "" {
				c.Proxy.Rivals = append(c.Proxy.Rivals, proxy)
			}
		}
	}
	c.Notes = append(c.Notes, c.Translations()...)
}

// containersOf returns all containers of the old host, because a proxy and its middlewares are often in another project.
func containersOf(site *oldsite.Site) (all []oldproxy.Container) {
	add := func(old oldsite.Container, service string) {
		c := oldproxy.Container{Service: service, Image: path.Base(project.RepositoryOf(old.Image.Name)), Labels: old.Labels, Args: old.Args, Environment: map[string]string{}}
		for _, variable := range old.Env {
			name, value, _ := strings.Cut(variable, "=")
			c.Environment[name] = value
		}
		for _, m := range old.Mounts {
			c.Targets = append(c.Targets, m.Target)
		}
		if len(old.Exposed) == 1 {
			c.Port = oldproxy.PortOf(strings.TrimSuffix(old.Exposed[0], "/tcp"))
		}
		all = append(all, c)
	}
	for _, old := range site.Others {
		add(old, "")
	}
	for _, old := range site.Containers {
		add(old, old.Service)
	}
	return all
}
