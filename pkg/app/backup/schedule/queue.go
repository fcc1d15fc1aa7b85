package schedule

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// The cluster's backups are all due at once. This file has the nodes of a group take turns.

// queueTTL is how many seconds a node that has died keeps its place in the queue of a repository.
const queueTTL = 30

// A ticket is a node's entry in that queue.
type ticket struct {
	IsAwaited bool `json:"awaited,omitempty"` // somebody waits for its backup
}

// AwaitOtherNodes returns when no other node backs up to the group's repository. restic's own locks do not cover the
// creation of a repository, nor a check that another node's prune would fail. The caller calls leave in the end.
func (t *Task) AwaitOtherNodes(ctx context.Context, notef func(string, ...any)) (leave func(), err error) {
	const patience = 15 * time.Second // for each request
	brief, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	lease, err := t.Store.Grant(brief, queueTTL)
	if err != nil {
		return nil, fmt.Errorf("cannot queue for the repository: %w", err)
	}
	alive, stop := context.WithCancel(context.WithoutCancel(ctx))
	leave = func() {
		stop()
		brief, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
		defer cancel()
		_, _ = t.Store.Revoke(brief, lease.ID) // or it expires
	}
	queue := keyspace.Map[ticket](layout.Locks + "backups:" + t.Group + "/")
	name := t.NodeName + "/backup" // a later operation of this node takes the place over
	renewals, err := t.Store.KeepAlive(alive, lease.ID)
	if err == nil {
		go func() { // it ends with alive
			for range renewals {
			}
		}()
		err = keyspace.Commit(brief, t.Store, nil, queue.At(name).PutUnder(lease.ID, ticket{IsAwaited: t.GiveWay == nil}))
	}
	waiting := time.AfterFunc(3*time.Second, func() { notef("waiting for the backups of %s on another node", t.Group) })
	defer waiting.Stop()
	for err == nil {
		var first []keyspace.Entry[ticket]
		first, _, err = queue.Fetch(ctx, t.Store, keyspace.FirstCreated())
		if err == nil && (len(first) == 0 || first[0].Name == name) {
			if t.GiveWay != nil {
				go t.yieldToOtherNodes(alive, queue)
			}
			return leave, nil
		}
		t.Host().Sleep(ctx, time.Second)
	}
	leave()
	return nil, fmt.Errorf("cannot queue for the repository: %w", err)
}

// yieldToOtherNodes ends a scheduled backup when somebody waits behind it in the queue. It returns when ctx ends.
func (t *Task) yieldToOtherNodes(ctx context.Context, queue keyspace.Map[ticket]) {
	isAwaited := func(e keyspace.Entry[ticket]) bool { return e.Value.IsAwaited }
	for host := t.Host(); ctx.Err() == nil; host.Sleep(ctx, 3*time.Second) {
		places, _, err := queue.Fetch(ctx, t.Store, keyspace.Stale())
		if err == nil && slices.ContainsFunc(places, isAwaited) {
			t.GiveWay(operation.GaveWay("a backup on another node"))
		}
	}
}

// IsHourly takes the tasks of the group's services on this node, and those services. In doubt the backups are daily.
func IsHourly(ctx context.Context, tasks []*Task, services []project.Service) bool {
	var candidates []runs.Candidate
	for i, s := range services {
		if !s.Tasks().MayBeHourly() {
			continue
		}
		record, err := tasks[i].Read(ctx, tasks[i].Store)
		if err != nil {
			return false
		}
		candidates = append(candidates, runs.Candidate{Service: s.Name, Backup: *s.Tasks().Backup, Record: record})
	}
	return runs.WhyDaily(candidates) == ""
}

// repeatDelay leaves the group to a command that has several steps, before a backup is repeated.
const repeatDelay = 15 * time.Second

// AwaitRepeat returns when the operations that a backup has given way to are over. It comes BEFORE the next claim,
// because after a move the run is another node's.
func (t *Task) AwaitRepeat(ctx context.Context) error {
	host := t.Host()
	host.Sleep(ctx, repeatDelay)
	unlock, err := host.Lock(ctx, project.DataLock)
	if err != nil {
		return err
	}
	unlock()
	return ctx.Err()
}
