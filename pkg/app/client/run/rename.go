package run

import (
	"context"
	"errors"
	"fmt"
)

// removeFormer stops the services under the name that they have had, so that their successors can take the data over.
func (j job) removeFormer(ctx context.Context) error {
	if err := j.groups().Reload(ctx, j.Former); err != nil {
		return err
	}
	return j.runQuietly(ctx, j.Former)
}

// undoRename returns a failure with what became of the application. Unless a new image may have converted the data,
// it brings back the revision that the application had under its former name.
func (j job) undoRename(ctx context.Context, failure error) error {
	from := j.Former.Group
	if from == "" {
		return failure
	}
	if !j.plan.MayHaveConverted(j.Wanted) {
		err := j.groups().Refresh(ctx)
		if err == nil && j.groups().InEffect(j.name).Digest != "" {
			err = fmt.Errorf("group %s was not reverted", j.name)
		}
		if err == nil {
			err = j.rollBack(ctx, from, j.Now.Revision.Number)
		}
		if err == nil {
			return fmt.Errorf("%w\ngroup %s runs again with its data", failure, from)
		}
		failure = errors.Join(failure, err)
	}
	const format = "%w\nthe data is unmoved, but no group protects it from a prune; go on with %s, or go back with %s"
	return fmt.Errorf(format, failure, j.groups().Words.Quote("deploy", j.name, "-f", "FILE", "--adopt", from), j.groups().Words.Quote("rollback", from))
}

// rollBack brings back a revision that was in effect a moment ago, without its migrations.
func (r Runner) rollBack(ctx context.Context, name string, revision int) error {
	if err := r.groups().Refresh(ctx); err != nil {
		return err
	}
	d, err := r.groups().Rollback(ctx, name, revision)
	if err != nil {
		return err
	}
	for _, s := range d.Services {
		d.Skips = append(d.Skips, s.Name)
	}
	return r.runQuietly(ctx, d)
}
