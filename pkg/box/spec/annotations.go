package spec

import (
	"maps"

	"github.com/corebox-os/corebox/pkg/model/lockfile"
)

// annotations adds the label of a lock, so that its guard finds the container without the engine.
func annotations(in Input) map[string]string {
	lock := in.Config.Labels[lockfile.Label]
	if lock == "" {
		return in.Host.Annotations
	}
	all := map[string]string{}
	maps.Copy(all, in.Host.Annotations)
	all[lockfile.Label] = lock
	return all
}
