package engine

import (
	"fmt"
	"path"
	"strings"

	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/box/confine"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/model/egress"
)

// This file keeps containers from reaching other hosts, on a node that rehearses a recovery or if their label says so.

func isConfined(r *Record) bool {
	return r.Config.Labels[egress.Label] == egress.Confined || rehearsal.IsOn("/")
}

// confine must come BEFORE a container gets its volumes and its networks.
func (e *Engine) confine(r *Record) error {
	if err := egress.Check(r.Config.Labels[egress.Label]); err != nil {
		return wrong("%v", err)
	}
	if !isConfined(r) {
		return nil
	}
	for _, p := range r.Mounts {
		if p.Type != mount.TypeVolume {
			continue
		}
		v, err := e.Volumes.Find(p.Name)
		if err == nil && isOnNetwork(v.Options) { // a missing volume is created without options
			return fmt.Errorf("the container is confined as in a rehearsal, which does not mount the volume %s from another host", p.Name)
		}
	}
	if !rehearsal.IsOn("/") {
		return nil
	}
	return (&confine.Filter{Root: "/"}).Cover(e.config.Cgroup)
}

// limitGuest filters the connections of a container that has the host's network namespace or another container's.
// Its process exists, and has NOT begun unless the engine is starting.
func (e *Engine) limitGuest(r *Record) error {
	mode := r.Host.NetworkMode
	if !mode.IsHost() && !mode.IsContainer() {
		return nil
	}
	return e.Networks.LimitGuest(r.ID, r.limitLabels(), e.cgroup(r), fmt.Sprintf("/proc/%d/ns/net", r.PID))
}

// isOnNetwork takes a volume's options. The kernel reaches such a server by itself, outside the container's cgroup.
func isOnNetwork(options map[string]string) bool {
	namesHost := strings.HasPrefix(options["device"], "//") || strings.Contains(options["device"], ":/")
	return namesHost || strings.Contains(options["o"], "addr=")
}

// rehearsedCgroup returns the cgroup that takes the place of a container's own parent. Only e.config.Cgroup is confined.
func (e *Engine) rehearsedCgroup(r *Record) string {
	if _, isExempt := r.Config.Labels[rehearsal.ExemptLabel]; isExempt {
		return path.Join("/", e.config.Cgroup) + "-exempt"
	}
	return path.Join("/", e.config.Cgroup, path.Join("/", r.Host.CgroupParent))
}
