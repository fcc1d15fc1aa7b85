package runs

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const timeout = 5 * time.Second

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
func (t Task) prefix() string {
	if t.IsOfJobData {
		return layout.Runs + t.Group + "." + t.Service + jobData + "/"
	}
	return layout.Runs + t.Group + "." + t.Service + "/"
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
	reply, err := store.Get(ctx, t.prefix(), clientv3.WithLastRev()...)
	if err != nil {
		return r, 0, fmt.Errorf("cannot read the last run from the store: %w", err)
	}
	for _, kv := range reply.Kvs {
		_ = json.Unmarshal(kv.Value, &r) // a damaged record begins anew
	}
	return r, reply.Header.Revision, nil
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
		value, _ := json.Marshal(change(old)) // no field can fail
		unchanged := clientv3.Compare(clientv3.ModRevision(t.prefix()), "<", revision+1).WithPrefix()
		reply, err := store.Txn(ctx).If(unchanged).Then(clientv3.OpPut(t.prefix()+node+"/last", string(value))).Commit()
		if err != nil {
			return fmt.Errorf("cannot record the run in the store: %w", err)
		}
		if reply.Succeeded {
			return nil
		}
	}
}

// ReadSetting returns the cluster's setting for backups without its credentials, or nil.
func ReadSetting(ctx context.Context, store clientv3.KV, options ...clientv3.OpOption) (setting *project.ClusterBackup, revision int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	reply, err := store.Get(ctx, layout.Backups, options...)
	if err == nil && len(reply.Kvs) > 0 {
		revision, err = reply.Kvs[0].ModRevision, json.Unmarshal(reply.Kvs[0].Value, &setting)
	}
	if err != nil {
		return nil, 0, fmt.Errorf("cannot read the cluster's setting for backups: %w", err)
	}
	return setting, revision, nil
}
