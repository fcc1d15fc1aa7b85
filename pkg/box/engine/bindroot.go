package engine

import (
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
)

// followDataRoot makes a bind mount of the data root, or of a directory in or above it, follow the host's
// mounts, as dockerd does. Otherwise it would miss volumes that are mounted later, and hold on to others.
func (e *Engine) followDataRoot(r *Record, p *container.MountPoint) error {
	_, requested := r.source(*p)
	if p.Type != mount.TypeBind || !requested || r.More.ofPod() || !nested(p.Source, e.config.Root) {
		return nil
	}
	switch asked := r.propagation(p.Destination); asked {
	case "":
		if p.RW { // mounts that come later would not be read-only
			p.Propagation = mount.PropagationRSlave
		}
	case mount.PropagationRSlave, mount.PropagationRShared:
	default:
		return wrong("invalid mount config: must use either propagation mode \"rslave\" or \"rshared\" when mount source is within the daemon root, daemon root: %q, bind mount source: %q, propagation: %q",
			e.config.Root, p.Source, asked)
	}
	return nil
}

// propagation returns the mode that was requested for a bind mount, or "".
func (r *Record) propagation(destination string) mount.Propagation {
	for _, bind := range r.Host.Binds {
		fields := strings.Split(bind, ":")
		if len(fields) < 3 || path.Clean(fields[1]) != destination {
			continue
		}
		for option := range strings.SplitSeq(fields[2], ",") {
			if slices.Contains(mount.Propagations, mount.Propagation(option)) {
				return mount.Propagation(option)
			}
		}
	}
	return bindOptions(r, destination).Propagation
}

// nested reports whether one of two directories is within the other.
func nested(a, b string) bool {
	resolve := func(dir string) string {
		if resolved, err := filepath.EvalSymlinks(dir); err == nil {
			dir = resolved
		}
		return strings.TrimSuffix(filepath.Clean(dir), "/") + "/"
	}
	a, b = resolve(a), resolve(b)
	return strings.HasPrefix(a, b) || strings.HasPrefix(b, a)
}
