//go:build !client

// Package gitsync makes the cluster follow a Git repository. It is a controller in noded, with an election of its own.
// The leader polls the branch, and gives each new commit to the same code as `nodectl apply`.
//
// All progress is in the store, as a gitsource.State with a result for each group, so that another replica takes a commit up where this one has left it. Each write,
// also of a revision, holds only while the leader and the settings are unchanged. See docs/adr/0253-following-a-repository.md.
//
// With the functions of a Replica replaced, it needs no process and no network. The simulator runs it so.
package gitsync

import (
	"context"
	"os"
	"slices"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A Replica is what the controller needs of the node that it runs on.
type Replica struct {
	Access  local.Access // with the role operator
	Applets []string     // of a node's image
	Dir     string       // for the files of a commit, while it is applied
	Log     *logrus.Entry

	// Head, if set, replaces the request for the ID of the branch's newest commit.
	Head func(remote.Repository, context.Context) (string, error)
	// Fetch, if set, replaces the other requests to the server. A try then runs in this process.
	Fetch func(context.Context, remote.Request) remote.Reply
	// Nodes, if set, replaces the way to the nodes.
	Nodes nodeapi.Transport
	// Drift, if set, replaces asking the nodes. It returns the sorted nodes that differ from their configs, by group.
	Drift func(ctx context.Context, store *clientv3.Client, groups []string) (map[string][]string, error)

	apply func(context.Context, *clientv3.Client, try) (verdict, error)
}

// Election removes what a crash may have left in the replica's directory. The election is not the coordinator's, because
// that may run a release which cannot follow.
func Election(r Replica) runner.Election {
	_ = os.RemoveAll(r.Dir) // each try removes it too
	if r.Head == nil {
		r.Head = remote.Repository.Head
	}
	switch {
	case r.apply != nil:
	case r.Fetch != nil:
		r.apply = r.carryOut
	default:
		r.apply = r.tryInProcess
	}
	if r.Drift == nil {
		r.Drift = r.askForDrift
	}
	begin := func() (*keyspace.Copy, runner.Decide) {
		l := newLeader(r)
		return l.copy, l.decide
	}
	return runner.Election{
		Leader: following.Leader, Needs: layout.FollowSettings, Veto: runner.Veto{Key: layout.Recovery, Holds: isRehearsal},
		Controllers: []runner.Controller{{Name: "gitsync", Begin: begin}},
	}
}

func isRehearsal(recovery []byte) bool {
	mark, _ := keys.Rehearsal.Decode(recovery) // a damaged one is none
	return mark.IsRehearsal
}

func (r Replica) client(store *clientv3.Client) *apps.Client {
	if r.Nodes == nil {
		r.Nodes = nodeapi.HTTP{Access: r.Access}
	}
	return &apps.Client{
		Store: store, Access: r.Access, Nodes: r.Nodes, Applets: r.Applets, Words: apps.Words{OfNodectl: true},
		Say:      func(line string) { r.Log.Info(line) },
		Warn:     func(line string) { r.Log.Warn(line) },
		Shown:    func(string) {},
		Table:    func(*apps.Change) error { return nil },
		Progress: func(int64, int64) {},
	}
}

func (r Replica) askForDrift(ctx context.Context, store *clientv3.Client, groups []string) (map[string][]string, error) {
	client := r.client(store)
	defer client.Close()
	report, err := client.Drift(ctx, groups...)
	if err != nil {
		return nil, err
	}
	drift := map[string][]string{}
	for _, d := range report.Drift {
		drift[d.Group] = slices.Compact(slices.Sorted(slices.Values(append(drift[d.Group], d.Node))))
	}
	return drift, nil
}
