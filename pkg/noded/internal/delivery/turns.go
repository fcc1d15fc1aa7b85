package delivery

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/node/workload"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// turnKeys has the node that is restarting the users of a secret. A node keeps the key while they are unhealthy,
// so a bad value stops at the first node.
const turnKeys keyspace.Map[string] = layout.SecretTurns

const (
	// proofTime is for the users to become healthy. After that the node looks again from time to time.
	proofTime   = time.Minute
	reproofTime = 10 * time.Second
)

// turns is what a Follower remembers between rounds.
type turns struct {
	waiting map[string]secret.Secret // fetched, by name
	taken   map[string]bool
}

func (f *Follower) workloads() workload.Node { return workload.Node{Root: f.Root} }

// takeTurn reports whether the node has the turn for a secret. It does not wait.
func (f *Follower) takeTurn(ctx context.Context, name string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, readTime)
	defer cancel()
	lease, err := f.Lease(ctx)
	if err != nil {
		return false, err
	}
	key := layout.SecretTurns + name
	take := clientv3.OpPut(key, f.Node, clientv3.WithLease(lease))
	ours := []clientv3.Cmp{clientv3.Compare(clientv3.Value(key), "=", f.Node), clientv3.Compare(clientv3.LeaseValue(key), "!=", lease)}
	reply, err := f.Store.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(key), "=", 0)).Then(take).
		Else(clientv3.OpTxn(ours, []clientv3.Op{take}, nil), clientv3.OpGet(key)).Commit()
	if err != nil {
		return false, err
	}
	has := reply.Succeeded || string(reply.Responses[1].GetResponseRange().Kvs[0].Value) == f.Node
	if has {
		f.taken[name] = true
	}
	return has, nil
}

// endTurns gives up the turns for the secrets that have nothing left to prove.
func (f *Follower) endTurns(ctx context.Context) error {
	for name := range f.taken {
		if (files{f.Root}).record(name).Proof != nil {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, readTime)
		key := turnKeys.At(name)
		_, err := keyspace.Request(limited, f.Store, []keyspace.Condition{key.Has(f.Node)}, key.Delete())
		cancel()
		if err != nil {
			return fmt.Errorf("cannot let the next node restart what uses %s: %w", name, err)
		}
		delete(f.taken, name)
	}
	return nil
}

// prepare returns the proof for a secret whose users have to restart, and false if that must wait
// for the node's turn. A secret that the node lacks never waits, so that it boots without a quorum.
func (f *Follower) prepare(ctx context.Context, s secret.Secret) (_ *workload.Proof, proceed bool, err error) {
	dir := files{f.Root}
	earlier := dir.record(s.Name).Proof
	if f.Lease == nil || !dir.replaces(s) {
		return earlier, true, nil
	}
	users, err := f.workloads().UsersOf(ctx, s.Name)
	if err != nil {
		return nil, false, err
	}
	users = users.With(workload.Set(s.Restart))
	if len(users.Names()) == 0 {
		return nil, true, nil
	}
	has, err := f.takeTurn(ctx, s.Name)
	if !has {
		return nil, false, err
	}
	var unproven []string
	if earlier != nil {
		unproven = earlier.Services
	}
	proof, err := f.workloads().Prove(ctx, users, unproven...)
	return &proof, err == nil, err
}

// useSecret restarts the users that a secret owes. In a turn it drains them first, and waits for their health.
func (f *Follower) useSecret(ctx context.Context, name string, r record, results map[user]error) error {
	if r.Proof == nil {
		return f.restartUsers(ctx, name, r, results)
	}
	_, _ = f.takeTurn(ctx, name) // noded may have another lease by now; the restart is owed in any case
	await := func(proof workload.Proof, patience time.Duration) error {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		return f.workloads().Await(ctx, proof)
	}
	var err error
	if owed := workload.Set(r.Owed); len(owed.Names()) > 0 {
		err = f.workloads().Drained(ctx, owed, func() error {
			if err := f.restartUsers(ctx, name, r, results); err != nil {
				return err
			}
			return await(*r.Proof, proofTime)
		})
	} else {
		var proof workload.Proof // without the services that an operator has removed since
		proof, err = f.workloads().Prove(ctx, r.Proof.Set, r.Proof.Services...)
		if err == nil {
			err = await(proof, reproofTime)
		}
	}
	if err != nil {
		return fmt.Errorf("%w; the other nodes keep the previous value meanwhile", err)
	}
	return files{f.Root}.save(name, record{Version: r.Version})
}
