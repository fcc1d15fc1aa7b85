package schedule

import (
	"context"
	"fmt"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A service whose only candidates for data are undeclared mounts has the cluster's schedule like any other. Most of
// those mounts are configs that never change, so a run first looks at them. See project.Service.UndeclaredMounts.

// isNeeded reports whether a scheduled backup has anything to save on this node.
func (t *Task) isNeeded(ctx context.Context, s project.Service) (bool, error) {
	if !s.InheritsOnlyUndeclared() {
		return true, nil
	}
	isHere, err := records.IsDataNodeOrSole(ctx, t.Store, t.Group, s.Name, t.NodeName)
	if err != nil || !isHere {
		return false, err
	}
	facts, err := (&operation.Operation{Node: t.Node, Local: t.Local}).Observe(ctx, s)
	if err != nil {
		return false, err
	}
	data, err := locate.SavedData(facts, *s.Inherited)
	return len(data) > 0, err
}

// EndsIfUnneeded ends a run that was claimed, unless it has something to save. It records no success, because it makes no snapshot.
func (t *Task) EndsIfUnneeded(ctx context.Context, s project.Service) (hasEnded bool) {
	isNeeded, err := t.isNeeded(ctx, s)
	if err != nil {
		t.Conclude(ctx, fmt.Errorf("cannot tell whether its mounted files have changed: %w", err), func(*runs.Record) {})
		return true
	}
	if isNeeded {
		return false
	}
	t.persist(ctx, func() error {
		return t.Update(context.WithoutCancel(ctx), t.Store, t.NodeName, func(r runs.Record) runs.Record {
			r.Running, r.Failure, r.Warning = false, "", ""
			return r
		})
	})
	return true
}
