package catalog

import (
	"context"
	"slices"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/placement"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// keptImages returns, by service, the images of failed revisions that nodes have left on their data. A tag stands for
// such an image from then on, and not for that of the revision in effect.
func (c *Catalog) keptImages(ctx context.Context, group string) map[string]project.Image {
	services := map[string][]string{} // by digest
	for _, p := range c.Progress {
		for name, digest := range p.Kept[group] {
			services[digest] = append(services[digest], name)
		}
	}
	images := map[string]project.Image{}
	for _, r := range slices.Backward(c.Groups[group].Revisions) {
		if len(services) == 0 {
			break
		}
		for _, s := range c.servicesAt(ctx, group, r) {
			for _, name := range services[s.ImageDigest()] {
				images[name] = s.Images[0]
			}
			delete(services, s.ImageDigest())
		}
	}
	return images
}

// asTheyRun adds to the services of the last revision what has changed without a new one.
func (c *Catalog) asTheyRun(ctx context.Context, group string, last []placement.Earlier) []placement.Earlier {
	kept := c.keptImages(ctx, group)
	for i, s := range last {
		if image, isKept := kept[s.Name]; isKept {
			last[i].Images = []project.Image{image}
		}
		last[i].IsTied = slices.ContainsFunc(c.InEffect(group).Services, func(p project.Placement) bool { return p.Name == s.Name && p.Home != project.Home{} })
	}
	return last
}
