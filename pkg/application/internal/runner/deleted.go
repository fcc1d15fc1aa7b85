package runner

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"
)

// This file keeps a service from starting with an empty volume after somebody has deleted its own. To its
// clients that would look like a working database, and they would write to it.

// findDeleted must come BEFORE Compose creates anything, which includes the missing volumes of all services.
func (v *survey) findDeleted(ctx context.Context) {
	for name, r := range v.records {
		for _, p := range r.Places {
			if p.Volume == "" || slices.Contains(r.Deleted, p.Volume) {
				continue
			}
			if _, err := v.Docker.Client().VolumeInspect(ctx, p.Volume, client.VolumeInspectOptions{}); errdefs.IsNotFound(err) {
				r.Deleted = append(r.Deleted, p.Volume)
			}
		}
		v.records[name] = r
	}
}

// lostVolume completes the sentence "service NAME ...", or returns "" if the service may start.
func (v *survey) lostVolume(ctx context.Context, s service) string {
	arrivedFor := v.records[s.Name].ArrivedFor
	expectsData := arrivedFor != 0 && arrivedFor == s.consent.Revision // that consent is only for what the data has replaced
	if s.consent.EmptyVolumes && !expectsData || s.PerNode {
		return ""
	}
	for _, owner := range slices.Sorted(maps.Keys(v.records)) {
		r := v.records[owner]
		for _, p := range r.Places {
			if slices.Contains(r.Deleted, p.Volume) && v.dependsOn(s, owner, p) && !v.isWritten(ctx, p) {
				return fmt.Sprintf("has lost the volume %s, at %s; restore it, or give 'nodectl group set' the option --empty-volumes %s", p.Volume, p.Target, s.Name)
			}
		}
	}
	return ""
}

// dependsOn reports whether a service would mount a volume, and its data was in there. With options it is elsewhere, or in memory.
func (v *survey) dependsOn(s service, owner string, p place) bool {
	hasOptions := slices.ContainsFunc(s.volumes(), func(e volumeEntry) bool {
		volume := s.resource("volumes", e.Source)
		return volume.Name == p.Volume && volume.Options["device"] != ""
	})
	return !hasOptions && slices.ContainsFunc(v.mountsOf(s), func(m wantedMount) bool {
		isAnonymous := owner == s.Name && m.target == p.Target && m.location == "" && !m.borrowed
		inherits := isAnonymous && !s.Completes // a job's container is there to be pruned, with the VOLUMEs of its image
		return inherits || m.location == p.location()
	})
}

// forgetDeleted follows the consent of a service, which may have had another name.
func (v *survey) forgetDeleted(s service) error {
	for owner, r := range v.records {
		if len(r.Deleted) == 0 {
			continue
		}
		r.Places = slices.DeleteFunc(slices.Clone(r.Places), func(p place) bool {
			return slices.Contains(r.Deleted, p.Volume) && v.dependsOn(s, owner, p)
		})
		v.records[owner] = r
		if err := v.saveRecord(owner); err != nil {
			return err
		}
	}
	return nil
}
