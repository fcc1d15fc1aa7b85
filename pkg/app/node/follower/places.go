//go:build !client

package follower

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// RecordSync copies the records of data between a node and the store: the cluster's debts to the node, so that a boot needs no
// quorum, and the node's records to the store.
type RecordSync struct {
	Root, Node string
	Store      clientv3.KV
	Log        *logrus.Entry
	// Lock is shared by all Places of a node, so that an earlier read never overwrites a later one.
	Lock *sync.Mutex
}

// publishTimeout is how long the end of a turn waits for the store. The next Sync makes up for a failure.
const publishTimeout = 3 * time.Second

// Around gives a turn the debts BEFORE it can start a service, and gives the store the result BEFORE the turn is reported.
func (p RecordSync) Around(machine Machine) Machine {
	return func(ctx context.Context, request Request) (Reply, error) {
		if request.Verb == Try {
			if err := p.Sync(ctx); err != nil {
				return Reply{}, err
			}
		}
		reply, err := machine(ctx, request)
		if request.Verb == Revert && request.Resume && err == nil {
			brief, cancel := context.WithTimeout(ctx, publishTimeout)
			defer cancel()
			_ = p.Sync(brief) // see publishTimeout
		}
		return reply, err
	}
}

// Sync fails if the node may lack a debt. A store that refuses the node's records is no failure.
func (p RecordSync) Sync(ctx context.Context) error {
	p.Lock.Lock()
	defer p.Lock.Unlock()
	var debts, published datarecord.Groups
	c := keyspace.NewCopy(records.Owed.Into((*map[string]datarecord.Group)(&debts)), records.NodePlaces.At(p.Node).Into(&published))
	if err := c.Load(ctx, p.Store); err != nil {
		return fmt.Errorf("cannot read which data has to be restored: %w", err)
	}
	if err := p.keepDebts(debts); err != nil {
		return fmt.Errorf("cannot record which data has to be restored: %w", err)
	}
	if err := p.publish(ctx, debts, published); err != nil {
		p.Log.WithError(err).Debug("cannot publish the records of data")
	}
	return nil
}

func (p RecordSync) keepDebts(debts datarecord.Groups) error {
	name := filepath.Join(p.Root, datarecord.DebtsFile)
	old, err := os.ReadFile(name)
	text, _ := json.Marshal(debts) // no field can fail
	switch {
	case len(debts) == 0 && errors.Is(err, fs.ErrNotExist), bytes.Equal(old, text):
		return nil
	case len(debts) == 0:
		return os.Remove(name)
	}
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return atomicfile.Write(name, text, 0o600)
}

// publish leaves a group as it was while that is on trial, because a revert may take a restore back.
func (p RecordSync) publish(ctx context.Context, debts, before datarecord.Groups) error {
	next := datarecord.Groups{}
	for _, l := range projectdir.Locals(p.Root) {
		wasOnTrial := slices.Contains(projectdir.GroupsOnTrial(p.Root), l.Group)
		group, err := publicRecords(l, debts[l.Group])
		if err != nil || wasOnTrial || slices.Contains(projectdir.GroupsOnTrial(p.Root), l.Group) { // the planner reports what is damaged
			group = before[l.Group]
		}
		if len(group) > 0 {
			next[l.Group] = group
		}
	}
	key := records.NodePlaces.At(p.Node)
	if key.Encode(before) == key.Encode(next) || len(before)+len(next) == 0 {
		return nil
	}
	return keyspace.Commit(ctx, p.Store, []keyspace.Condition{registry.Nodes.At(p.Node).Present()}, key.Put(next))
}

// publicRecords returns the records of the services that the node has, and of any other whose debt it has paid.
func publicRecords(l projectdir.Local, debts datarecord.Group) (datarecord.Group, error) {
	a, err := l.Assignment()
	if err != nil {
		return nil, err
	}
	assigned := lists.Map(a.Services, func(s project.Assigned) string { return s.Name })
	hidden := sync.OnceValue(l.Hidden)
	group := datarecord.Group{}
	for _, name := range slices.Concat(assigned, slices.Collect(maps.Keys(debts))) {
		record, err := datarecord.Read(l, name)
		if err != nil {
			return nil, err
		}
		hasPaid := record.Loss != "" && record.Loss == debts[name].Loss && !record.Owes()
		switch {
		case slices.Contains(assigned, name) && (len(record.Places) > 0 || record.Loss != ""):
			group[name] = record.Public(func(text string) string { return project.Redact(text, hidden()) })
		case hasPaid:
			group[name] = datarecord.Service{Loss: record.Loss}
		}
	}
	return group, nil
}
