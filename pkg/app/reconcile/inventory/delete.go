package inventory

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/servicelog"
	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Delete removes some leftovers of a project, or none if one of the paths is no leftover. The caller has both locks of the project.
func Delete(ctx context.Context, boxd client.APIClient, l projectdir.Local, paths []string) error {
	isBusy := observe.Exists(l.Path(project.HoldFile)) || observe.Exists(l.Path(project.JournalFile))
	if isBusy || len(projectdir.GroupsOnTrial(l.Root)) > 0 { // the revert of any project may need the data
		return errors.New("a deploy, a move or a restore is under way; try again when it has ended")
	}
	s, err := take(ctx, boxd, l.Root)
	if err != nil {
		return err
	}
	doomed, err := s.choose(l.Group, paths)
	if err != nil {
		return err
	}
	for _, one := range doomed {
		if one.volume != "" {
			err = s.removeVolume(ctx, boxd, l, one)
		} else {
			err = os.RemoveAll(one.Path)
		}
		if err != nil {
			return fmt.Errorf("cannot delete %s: %w", one.Name, err)
		}
		if err := s.forget(l, one); err != nil {
			return err
		}
	}
	return s.deleteLogs(l, doomed)
}

// deleteLogs deletes the stored logs of the services that have left the node, together with the last of their data.
func (s *survey) deleteLogs(l projectdir.Local, deleted []item) error {
	assignment, err := l.Assignment()
	if err != nil {
		return err
	}
	for _, gone := range deleted {
		for _, service := range gone.Services {
			isAssigned := slices.ContainsFunc(assignment.Services, func(a project.Assigned) bool { return a.Name == service })
			hasData := slices.ContainsFunc(s.items, func(one item) bool {
				return one.Group == l.Group && slices.Contains(one.Services, service) && !one.External && observe.Exists(one.Path)
			})
			if !isAssigned && !hasData {
				err = errors.Join(err, servicelog.Delete(l, service))
			}
		}
	}
	return err
}

// removeVolume also removes a per-node volume of a service that has left the node, which boxd guards for as long as it is
// in the record. A service's only data stays guarded.
func (s *survey) removeVolume(ctx context.Context, boxd client.APIClient, l projectdir.Local, one item) error {
	_, refusal := boxd.VolumeRemove(ctx, one.volume, client.VolumeRemoveOptions{})
	if !errdefs.IsPermissionDenied(refusal) {
		return refusal
	}
	for _, service := range one.Services {
		isOnlyData, err := drainer.Client{Root: l.Root}.HasData(ctx, l.Group, service)
		if isOnlyData || err != nil {
			return errors.Join(refusal, err)
		}
	}
	if err := s.forget(l, one); err != nil {
		return err
	}
	_, err := boxd.VolumeRemove(ctx, one.volume, client.VolumeRemoveOptions{})
	return err
}

func (s *survey) choose(group string, paths []string) (chosen []item, err error) {
	for _, name := range paths {
		at := s.find(group, name)
		if at < 0 || !s.items[at].Leftover || s.items[at].External {
			return nil, fmt.Errorf("%s is no leftover that %s has created, so nothing was deleted", name, group)
		}
		chosen = append(chosen, s.items[at])
	}
	return chosen, nil
}

// forget lets a service that comes back start anew. Otherwise the node would take its data for lost.
func (s *survey) forget(l projectdir.Local, gone item) error {
	record := s.records[l.Group]
	for name, d := range record.Data {
		d.Places = state.Without(d.Places, func(p spec.MountedPlace) bool { return s.itemAt(l.Group, p).Path == gone.Path })
		record.Data[name] = d
	}
	for _, volumes := range record.Volumes {
		for number, mounts := range volumes {
			volumes[number] = state.Without(mounts, func(m mount.Mount) bool { return m.Source == gone.volume })
		}
	}
	maps.DeleteFunc(record.Writers, func(location string, _ []state.History) bool {
		return spec.IsBelow(gone.Path, location) || spec.IsBelow(spec.VolumeLocation(gone.volume, ""), location)
	})
	record.Reclaim(gone.Path)
	s.records[l.Group] = record
	return record.Save(l)
}
