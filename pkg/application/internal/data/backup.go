package data

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/application/internal/engine"
	"github.com/corebox-os/corebox/pkg/application/internal/judge"
	"github.com/corebox-os/corebox/pkg/application/internal/plan"
	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
	"github.com/corebox-os/corebox/pkg/application/internal/treecopy"
	"github.com/corebox-os/corebox/pkg/internal/cluster/condition"
)

// startPatience is how long a dump waits for its service, as after a boot.
const startPatience = 2 * time.Minute

// backUp saves a service, and forgets the snapshots that it no longer keeps. restic sees only data that is
// complete and at rest, unless the service asks for a live backup.
func (r repository) backUp(ctx context.Context, s series, mayCreate bool) error {
	if err := r.openJournal(); err != nil { // for restic's containers
		return err
	}
	if err := r.open(ctx, mayCreate); err != nil { // BEFORE a service is stopped for nothing
		return err
	}
	gather := r.gatherFiles
	if len(r.Dump) > 0 {
		gather = r.gatherDump
	}
	mounts, err := gather(ctx)
	if err != nil {
		return err
	}
	own := []string{"--host", r.local.Group, "--tag", r.service.Name + "," + s.cluster + "," + s.kind}
	args := append([]string{"backup"}, own...)
	for _, m := range mounts {
		args = append(args, m.Target)
	}
	err = r.restic(ctx, nil, mounts, args...)
	if exit, _ := errors.AsType[resticExit](err); exit.code == exitIncomplete {
		tags := r.service.Name + "," + s.cluster + "," + incompleteTag
		return errors.Join(err, r.restic(context.WithoutCancel(ctx), io.Discard, nil, slices.Concat([]string{"tag", "latest", "--set", tags}, own)...))
	}
	if err != nil || len(r.Keep) == 0 {
		return err
	}
	args = slices.Concat([]string{"forget", "--prune", "--quiet", "--group-by", "host"}, own, s.retention(r.Keep))
	if err := r.restic(ctx, io.Discard, nil, args...); err != nil {
		return fmt.Errorf("the snapshot is saved, but the old ones stay: %w", err)
	}
	return nil
}

// open removes stale locks, or else creates the repository. restic never creates one over another.
func (r repository) open(ctx context.Context, mayCreate bool) error {
	err := r.restic(ctx, io.Discard, nil, "unlock", "--cleanup-cache")
	if err == nil || ctx.Err() != nil {
		return err
	}
	if !mayCreate { // its disk may not be mounted, or its bucket is gone
		return fmt.Errorf("'nodectl group backup %s' would create the repository anew, which cannot be opened: %w", r.local.Group, err)
	}
	if failure := r.restic(ctx, io.Discard, nil, "init"); failure != nil {
		return fmt.Errorf("%w; %w", err, failure)
	}
	r.notef("created the repository")
	return nil
}

func (r repository) gatherDump(ctx context.Context) ([]mount.Mount, error) {
	facts, err := r.look(ctx, r.service)
	if err != nil {
		return nil, err
	}
	starting, cancel := context.WithTimeout(ctx, startPatience)
	defer cancel()
	c, err := awaitHealth(starting, r.host(r.local), facts.Request)
	if err != nil {
		r.notef("%v", err)
		return nil, errors.New("the service does not run, or is not healthy")
	}
	dir, err := r.stage(r.local.Path())
	if err != nil {
		return nil, err
	}
	file, err := os.OpenFile(filepath.Join(dir, "dump"), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	err = r.exec(ctx, c.ID, execution{name: "dump", words: r.Dump, stdout: file})
	written, _ := file.Seek(0, io.SeekCurrent) // 0 is refused
	if err := errors.Join(err, file.Close()); err != nil {
		return nil, err
	}
	if written == 0 {
		return nil, errors.New("the dump command has written nothing to its standard output")
	}
	return []mount.Mount{bind(file.Name(), dumpInSnapshot, true)}, nil
}

func (r repository) gatherFiles(ctx context.Context) (mounts []mount.Mount, err error) {
	facts, err := r.look(ctx, r.service)
	if err != nil {
		return nil, err
	}
	all, err := dataOf(facts)
	if err != nil {
		return nil, err
	}
	var data []location
	for _, l := range all {
		if l.IsRemote {
			r.notef("%s is on a network file system, and is left out", l.Name)
			r.leftOut = append(r.leftOut, l.Name)
			continue
		}
		data, mounts = append(data, l), append(mounts, bind(l.place.Path, filesInSnapshot+stagedName(l.Target), true))
	}
	if len(data) == 0 {
		return nil, errors.New("the service has no data on this node")
	}
	if r.Live {
		return mounts, nil
	}
	copies, err := r.copyAtRest(ctx, data)
	for i, one := range copies {
		mounts[i].Source = one.to
	}
	return mounts, err
}

// A localCopy is made on one node.
type localCopy struct {
	*treecopy.Source
	to string
}

func (c localCopy) pass(ctx context.Context, isLast bool) error {
	in, out := io.Pipe()
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		out.CloseWithError(c.Send(ctx, out, isLast))
	}()
	err := treecopy.Receive(bufio.NewReaderSize(in, treecopy.BufferSize), c.to)
	_ = in.Close() // it never fails
	<-sent
	return err
}

func passAll(ctx context.Context, copies []localCopy, isLast bool) error {
	for _, c := range copies {
		if err := c.pass(ctx, isLast); err != nil {
			return err
		}
	}
	return nil
}

// copyAtRest stops the writers of some data only for what they have changed during a first copy. So the pause
// depends neither on the network nor on the repository.
func (o *operation) copyAtRest(ctx context.Context, data []location) (copies []localCopy, err error) {
	dir, err := o.stage(o.local.Path())
	if err != nil {
		return nil, err
	}
	var bytes int64
	for _, l := range data {
		bytes, copies = bytes+treecopy.Usage(l.place.Path), append(copies, localCopy{treecopy.NewSource(l.place.Path), filepath.Join(dir, stagedName(l.Target))})
	}
	if err := requireSpace(map[string]int64{dir: bytes}); err != nil {
		return nil, fmt.Errorf("%w; a backup of files first copies them, and one with dump or live does not", err)
	}
	if err := passAll(ctx, copies, false); err != nil {
		return nil, err
	}
	return copies, o.inTurn(ctx, func() error { return o.lastPass(ctx, localPlaces(data), copies) })
}

// lastPass has project.TurnLock. If it cannot stop all writers, the end of the operation starts the others again.
func (o *operation) lastPass(ctx context.Context, places []spec.Place, copies []localCopy) error {
	if o.host(o.local).IsOnTrial() { // which would take the stop for a failure
		return errOnTrial
	}
	began := time.Now()
	if err := o.carryOut(ctx, nil, func(f *state.Facts) (plan.Plan, error) { return plan.Pause(f, places) }); err != nil {
		return err
	}
	failure := passAll(ctx, copies, true)
	if err := errors.Join(failure, o.carryOut(context.WithoutCancel(ctx), nil, plan.Release)); err != nil {
		return err
	}
	o.notef("the service was stopped for %v", time.Since(began).Round(10*time.Millisecond))
	return nil
}

// awaitHealth returns a container of a request's one service.
func awaitHealth(ctx context.Context, host *engine.Engine, r spec.Request) (*state.Container, error) {
	name := r.Services[0].Name
	var running state.Containers
	err := host.Executor(ctx).Await(ctx, r, func(status state.Status) condition.Finding {
		running = status.Containers.Of(name).Active()
		return judge.Healthy(status, state.Trial{}, name)
	})
	if err != nil || len(running) == 0 {
		return nil, cmp.Or(err, fmt.Errorf("service %s has no container that runs", name))
	}
	return running[0], nil
}
