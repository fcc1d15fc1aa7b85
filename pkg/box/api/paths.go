package api

import (
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
)

// shown returns a path as clients get it: through RootLink, if it is in the data root.
func (a *API) shown(path string) string {
	rest, inRoot := strings.CutPrefix(path+"/", a.Engine.Root()+"/")
	if a.RootLink == "" || !inRoot {
		return path
	}
	return strings.TrimSuffix(a.RootLink+"/"+rest, "/")
}

// shownLayers is shown for the lists of directories in GraphDriver.Data.
func (a *API) shownLayers(data map[string]string) map[string]string {
	for key, list := range data {
		dirs := strings.Split(list, ":")
		for i, dir := range dirs {
			dirs[i] = a.shown(dir)
		}
		data[key] = strings.Join(dirs, ":")
	}
	return data
}

// shownMounts is shown for the volumes among mounts. The source of a bind mount stays as it was given.
func (a *API) shownMounts(mounts []container.MountPoint) []container.MountPoint {
	for i, p := range mounts {
		if p.Type == mount.TypeVolume {
			mounts[i].Source = a.shown(p.Source)
		}
	}
	return mounts
}
