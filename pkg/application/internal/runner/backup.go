package runner

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/application/internal/treecopy"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// startPatience is how long a dump waits for its service, as after a boot.
const startPatience = 2 * time.Minute

// backUp saves a service, and forgets the snapshots that it no longer keeps. restic sees only data that is
// complete and at rest, unless the service asks for a live backup.
func (r repository) backUp(ctx context.Context, s series, mayCreate bool) error {
	if err := r.saveJournal(); err != nil { // for restic's containers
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
	v, err := r.look(ctx, []project.Service{r.service})
	if err != nil {
		return nil, err
	}
	starting, cancel := context.WithTimeout(ctx, startPatience)
	defer cancel()
	if err := (&run{survey: v}).awaitState(starting, v.services[0], healthy); err != nil {
		r.notef("service %s %v", r.service.Name, err)
		return nil, errors.New("the service does not run, or is not healthy")
	}
	containers, err := r.containers(ctx, r.local, r.service.Name)
	if err != nil || len(containers) == 0 {
		return nil, errors.Join(errors.New("the service has no container"), err)
	}
	dir, err := r.stage(r.local.Path())
	if err != nil {
		return nil, err
	}
	file, err := os.OpenFile(filepath.Join(dir, "dump"), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	err = r.exec(ctx, containers[0].ID, execution{name: "dump", words: r.Dump, stdout: file})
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
	v, err := r.look(ctx, []project.Service{r.service})
	if err != nil {
		return nil, err
	}
	all, err := v.dataOf(ctx)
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
		data, mounts = append(data, l), append(mounts, bind(l.path, filesInSnapshot+stagedName(l.Target), true))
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
		bytes, copies = bytes+treecopy.Usage(l.path), append(copies, localCopy{treecopy.NewSource(l.path), filepath.Join(dir, stagedName(l.Target))})
	}
	if err := requireSpace(map[string]int64{dir: bytes}); err != nil {
		return nil, fmt.Errorf("%w; a backup of files first copies them, and one with dump or live does not", err)
	}
	if err := passAll(ctx, copies, false); err != nil {
		return nil, err
	}
	unlock, err := o.lockBetweenJobs(ctx, data, func() bool { return !isOnTrial(o.local) }) // which would take the stop for a failure
	if err != nil {
		return nil, err
	}
	defer unlock()
	began := time.Now()
	err = o.pauseWriters(ctx, data)
	if err == nil {
		err = passAll(ctx, copies, true)
	}
	if err := errors.Join(err, o.release(context.WithoutCancel(ctx))); err != nil {
		return nil, err
	}
	o.notef("the service was stopped for %v", time.Since(began).Round(10*time.Millisecond))
	return copies, nil
}

// pauseWriters stops the group's containers that write to some data, and those in their network namespaces.
func (o *operation) pauseWriters(ctx context.Context, data []location) error {
	users, err := o.usersOf(ctx, o.local, data)
	if err != nil {
		return err
	}
	var h project.Hold
	for _, u := range users {
		if u.runs && (u.writes || u.isGuest) && !isStranger(u) {
			h.Services, o.journal.Stopped = append(h.Services, u.service), append(o.journal.Stopped, u.id)
		}
	}
	if err := o.requireNoUser(ctx, o.local, data, func(u user) bool { return u.writes && isStranger(u) }); err != nil {
		return err
	}
	if err := o.saveJournal(); err != nil {
		return err
	}
	if err := o.local.SetHold(h); err != nil {
		return err
	}
	for _, id := range slices.Backward(o.journal.Stopped) { // a stop that is cut short could end AFTER the start
		if _, err := o.Docker.Client().ContainerStop(context.WithoutCancel(ctx), id, client.ContainerStopOptions{}); err != nil {
			return fmt.Errorf("cannot stop the service: %w", err)
		}
	}
	return nil
}
