package runs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const timeout = 5 * time.Second

const (
	// Records has the records of all tasks. See Task.prefix.
	Records keyspace.Map[Record] = layout.Runs
	// Setting is the cluster's setting for backups, without its credentials.
	Setting keyspace.Key[*project.ClusterBackup] = layout.Backups
)

// A Task is a service that has a schedule.
type Task struct {
	Group, Service string
	// IsOfJobData says that it is the backups of a job, whose runs have the service's own record.
	IsOfJobData bool
}

// BackupOf returns the task for the backups of a service.
func BackupOf(group string, s project.Service) Task {
	return Task{Group: group, Service: s.Name, IsOfJobData: s.Start().Tasks().Job != nil}
}

// jobData is in no service's name.
const jobData = "+data"

// prefix + NODE/last is the Record that a node has last written. The latest of them counts.
func (t Task) prefix() keyspace.Map[Record] {
	if t.IsOfJobData {
		return Records.Below(t.Group + "." + t.Service + jobData + "/")
	}
	return Records.Below(t.Group + "." + t.Service + "/")
}

// TaskOf returns whose a key of the store is.
func TaskOf(key string) (t Task, isRecord bool) {
	rest, isRecord := strings.CutPrefix(key, layout.Runs)
	name, _, _ := strings.Cut(rest, "/")
	name, t.IsOfJobData = strings.CutSuffix(name, jobData)
	t.Group, t.Service, _ = strings.Cut(name, ".")
	return t, isRecord
}

// Read asks a quorum. It returns the zero value before the first record.
func (t Task) Read(ctx context.Context, store clientv3.KV) (Record, error) {
	r, _, err := t.read(ctx, store)
	return r, err
}

func (t Task) read(ctx context.Context, store clientv3.KV) (r Record, revision int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	last, revision, err := t.prefix().Fetch(ctx, store, keyspace.LastWritten())
	if err != nil {
		return r, 0, fmt.Errorf("cannot read the last run from the store: %w", err)
	}
	for _, e := range last {
		r = e.Value // a damaged record begins anew
	}
	return r, revision, nil
}

// Update stores a node's change of the latest record. It calls change again if another write came between.
func (t Task) Update(ctx context.Context, store clientv3.KV, node string, change func(Record) Record) error {
	ctx, cancel := context.WithTimeout(ctx, 3*timeout)
	defer cancel()
	for {
		old, revision, err := t.read(ctx, store)
		if err != nil {
			return err
		}
		err = keyspace.Commit(ctx, store, []keyspace.Condition{t.prefix().NoneAfter(revision)}, t.Put(node, change(old)))
		if err == nil {
			return nil
		}
		if !errors.Is(err, keyspace.ErrConflict) {
			return fmt.Errorf("cannot record the run in the store: %w", err)
		}
	}
}

// Put returns the write of a node's record.
func (t Task) Put(node string, r Record) keyspace.Write { return t.prefix().At(node + "/last").Put(r) }

// ReadSetting returns the cluster's setting for backups without its credentials, or nil.
func ReadSetting(ctx context.Context, store clientv3.KV, options ...clientv3.OpOption) (setting *project.ClusterBackup, revision int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	e, err := Setting.Fetch(ctx, store, options...)
	if e.IsDamaged {
		err = keyspace.ErrDamaged
	}
	if err != nil {
		return nil, 0, fmt.Errorf("cannot read the cluster's setting for backups: %w", err)
	}
	return e.Value, e.Revision, nil
}
