package apps

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// lookUpTime bounds the requests to the registries for one application.
const lookUpTime = 20 * time.Second

// imagesOf returns the images that a group has pulled, with what is known of them.
func (r *SavedCluster) imagesOf(name string) (all []plan.PulledImage) {
	g := r.Cluster.Groups[name]
	services, _ := g.Services() // the plan reports that
	for _, image := range savedcluster.PulledImages(services...) {
		one := plan.PulledImage{Image: image, Lookup: r.lookups[savedcluster.ImageKey(name, image)]}
		one.Copy = lists.First(g.Images, func(i savedcluster.Image) bool { return i.Key == savedcluster.ImageKey(name, image) })
		all = append(all, one)
	}
	return all
}

// lookUpImages asks the registries for the images that the saved cluster lacks, with the logins that the node will have.
func (r *SavedCluster) lookUpImages(ctx context.Context) {
	r.lookups = map[string]project.Lookup{}
	for name, g := range r.Cluster.Groups {
		request := project.LoadRequest{Group: name, Pinned: map[string]project.Image{}, LookUpWithin: lookUpTime, OnlyDigests: true}
		unsaved := slices.DeleteFunc(r.imagesOf(name), func(i plan.PulledImage) bool { return len(i.Copy.Blobs) > 0 })
		for _, i := range unsaved {
			request.Pinned[i.Pinned] = i.Image
		}
		if len(unsaved) == 0 {
			continue
		}
		services, _ := g.Services() // it has images, so that works
		if login, err := r.Cluster.Secret(services[0].RegistryAuth); err == nil {
			request.Auth, request.AuthKnown = login.Value, true
		}
		loaded, err := catalog.AskLoader(ctx, request, io.Discard)
		for _, i := range unsaved {
			lookup := loaded.Lookups[i.Pinned]
			if err != nil {
				lookup.Failure = err.Error()
			}
			r.lookups[savedcluster.ImageKey(name, i.Image)] = lookup
		}
	}
}
