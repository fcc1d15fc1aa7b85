package api

import (
	"net/http"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/api/types/build"
	"github.com/moby/moby/api/types/container"
	apiimage "github.com/moby/moby/api/types/image"
	"github.com/moby/moby/api/types/volume"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image"
)

// diskUsage is the answer of the versions of the API that we speak; later ones sum it up.
type diskUsage struct {
	LayersSize int64
	Images     []apiimage.Summary
	Containers []container.Summary
	Volumes    []volume.Volume
	BuildCache []build.CacheRecord
}

// layerUsage measures the layers of images in the same way as Image.Size.
type layerUsage struct {
	sizes map[v1.Hash]int64
	users map[v1.Hash]int // the steps of a build do not count
}

func (a *API) layerUsage(all []*image.Image) layerUsage {
	u := layerUsage{map[v1.Hash]int64{}, map[v1.Hash]int{}}
	for _, i := range all {
		for _, diff := range i.Config.RootFS.DiffIDs {
			if _, known := u.sizes[diff]; !known {
				u.sizes[diff], _ = a.Engine.Images.LayerSize(diff) // it may have been removed just now
			}
			if !a.Engine.IsBuildStep(i) {
				u.users[diff]++
			}
		}
	}
	return u
}

// total returns the size of all layers.
func (u layerUsage) total() (sum int64) {
	for _, size := range u.sizes {
		sum += size
	}
	return sum
}

// of returns an image's size, and how much of that it shares with others.
func (u layerUsage) of(i *image.Image) (size, shared int64) {
	for _, diff := range i.Config.RootFS.DiffIDs {
		if size += u.sizes[diff]; u.users[diff] > 1 {
			shared += u.sizes[diff]
		}
	}
	return size, shared
}

// usage tells what takes place on the disk, and what of it is needed.
func (a *API) usage(w http.ResponseWriter, r *http.Request) error {
	r.ParseForm()
	wanted := func(kind string) bool { return len(r.Form["type"]) == 0 || slices.Contains(r.Form["type"], kind) }
	var d diskUsage
	if wanted("image") {
		all, err := a.Engine.Images.List()
		if err != nil {
			return err
		}
		layers := a.layerUsage(all)
		d.LayersSize = layers.total()
		for _, i := range all {
			if a.Engine.IsBuildStep(i) {
				continue
			}
			s := imageSummary(i)
			s.Size, s.SharedSize = layers.of(i)
			s.Containers = int64(a.Engine.UserCount(s.ID))
			d.Images = append(d.Images, s)
		}
	}
	if wanted("container") {
		for _, c := range a.Engine.List() {
			record := c.Record()
			s := a.summary(&record)
			s.SizeRw, s.SizeRootFs = a.Engine.Sizes(&record)
			d.Containers = append(d.Containers, s)
		}
	}
	if wanted("volume") {
		volumes, err := a.Engine.Volumes.List()
		if err != nil {
			return err
		}
		for _, v := range volumes {
			v.UsageData = &volume.UsageData{RefCount: int64(a.Engine.VolumeUserCount(v.Name)), Size: -1}
			if v.Options["device"] == "" { // otherwise its files are elsewhere
				v.UsageData.Size = engine.Size(v.Mountpoint)
			}
			v.Mountpoint = a.shown(v.Mountpoint)
			d.Volumes = append(d.Volumes, v)
		}
	}
	if wanted("build-cache") {
		var err error
		if d.BuildCache, err = a.buildCache(r.Context()); err != nil {
			return err
		}
	}
	return reply(w, http.StatusOK, d)
}
