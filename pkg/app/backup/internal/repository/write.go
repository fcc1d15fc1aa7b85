package repository

import (
	"context"
	"encoding/json"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/pipes"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/base/size"
)

// Disks returns the directories of the node that restic writes to.
func (r *Repository) Disks() []string {
	if r.Settings.IsInDirectory() {
		return []string{r.Op.Local.Path(), observe.RealPath(r.Settings.Repository)}
	}
	return []string{r.Op.Local.Path()}
}

// BackUp stops restic before it fills one of some disks.
func (r *Repository) BackUp(ctx context.Context, one Run, disks []string) (summary restic.Summary, err error) {
	one.Args = append(one.Args, "--json")
	one.Stdout = &pipes.Lines{Each: func(line string) {
		var m restic.Summary
		_ = json.Unmarshal([]byte(line), &m) // any other line counts for nothing
		if m.Type == "summary" {
			summary = m
		}
		if m.Type == "status" && m.Seconds > 0 {
			r.Op.Notef("%s: %s saved after %v", r.Service.Name, size.Human(m.BytesDone), time.Duration(m.Seconds)*time.Second)
		}
	}}
	err = diskspace.WhileItLasts(ctx, disks, func(ctx context.Context) error { return r.Run(ctx, one) })
	return summary, err
}
