//go:build !client

package discovery

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/registrar"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// A service that has moved while this node was down starts here again at boot, and runs until the
// node's next turn. This file keeps it out of DNS, and its lock from being taken.

const barsTimeout = 5 * time.Second

// barred has the services that the coordinator has barred.
type barred struct {
	mu       sync.Mutex // also orders the declarations of containers
	services []barredService
	revision int64 // of the store, when they were read
}

type barredService struct{ group, name, lock string }

func (s barredService) owns(c service.Container) bool {
	return c.Labels[project.GroupLabel] == s.group && c.Labels["com.docker.compose.service"] == s.name
}

// readBars asks a quorum.
func (d *daemon) readBars(ctx context.Context) (services []barredService, revision int64, err error) {
	e, err := keyspace.Key[[]byte](layout.Bars+d.Node).Fetch(ctx, d.Store)
	if err != nil {
		return nil, 0, fmt.Errorf("cannot read whether services have moved away: %w", err)
	}
	return d.barredBy(e.Value), e.ReadAt, nil
}

func (d *daemon) barredBy(value []byte) (services []barredService) {
	var bars project.Bars
	_ = json.Unmarshal(value, &bars) // a deleted key has no value
	for group, bar := range bars {
		l := projectdir.Local{Root: string(d.Root), Group: group}
		a, _ := l.Assignment() // without it nothing starts
		for _, assigned := range a.Services {
			if !bar.Covers(a, assigned) {
				continue
			}
			barred := barredService{group: group, name: assigned.Name}
			if s, err := l.Service(assigned.DefinitionID); err == nil && s.Lock != nil {
				barred.lock = s.Lock.Name
			}
			services = append(services, barred)
		}
	}
	return services
}

// setBars takes what a quorum has said at a revision. An earlier one counts only if fresh is set,
// because the store may have been restored.
func (d *daemon) setBars(ctx context.Context, services []barredService, revision int64, fresh bool) {
	d.barred.mu.Lock()
	if fresh || revision > d.barred.revision {
		d.barred.services, d.barred.revision = services, revision
	}
	d.barred.mu.Unlock()
	d.declareContainers(ctx)
}

// afterBars returns a session that begins only when the bars are in effect. Services are declared until ctx ends.
func (d *daemon) afterBars(ctx context.Context, session registrar.Session) registrar.Session {
	var current <-chan struct{}
	return func(call context.Context) (clientv3.LeaseID, <-chan struct{}, error) {
		lease, done, err := session(call)
		if err != nil || done == current {
			return lease, done, err
		}
		services, revision, err := d.readBars(call)
		if err != nil {
			return 0, nil, err
		}
		d.setBars(ctx, services, revision, true)
		current = done
		return lease, done, nil
	}
}

// followBars lifts a bar that a revert has made needless. The node's replica may lag, so the
// revisions keep it from undoing what a session has read.
func (d *daemon) followBars(ctx context.Context) {
	mirror.Follow(ctx, d.Store, keyspace.Range{Key: layout.Bars + d.Node}, mirror.Follower{
		Load: func() (func(*mvccpb.KeyValue), func()) {
			return func(*mvccpb.KeyValue) {}, func() { d.rereadBars(ctx) }
		},
		Change: func(events []*mvccpb.Event) {
			last := events[len(events)-1].Kv
			d.setBars(ctx, d.barredBy(last.Value), last.ModRevision, false)
		},
		Failed: func(error) {}, // the session reports it
	})
}

// rereadBars leaves it to the next session if there is no quorum.
func (d *daemon) rereadBars(ctx context.Context) {
	call, cancel := context.WithTimeout(ctx, barsTimeout)
	defer cancel()
	if services, revision, err := d.readBars(call); err == nil {
		d.setBars(ctx, services, revision, false)
	}
}

// isBarred asks a quorum whether a lock belongs to a service that has moved away.
func (d *daemon) isBarred(ctx context.Context, lock string) (bool, error) {
	services, _, err := d.readBars(ctx)
	return slices.ContainsFunc(services, func(s barredService) bool { return s.lock == lock }), err
}
