package survivors

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/openssh"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A Replica is a surviving node with a copy of the store.
type Replica struct {
	registry.Node
	Login Login
	// Term and Index say how new its copy is.
	Term, Index uint64
}

// Replicas returns the surviving replicas of a store without a quorum. It refuses unless the loss explains that, and all of
// them have a login: one that is left out may have newer data, or go on as a second cluster.
func Replicas(nodes []overview.Node, lost registry.Node, logins Logins) (all []Replica, err error) {
	voters := lists.Count(nodes, func(n overview.Node) bool { return n.Store == overview.Voter })
	surviving := 0
	var unreached []string
	for _, n := range nodes {
		if n.ID == lost.ID || !n.Replica {
			continue
		}
		if n.Store == overview.Voter {
			surviving++
		}
		login, exists := logins.Of(n.Node)
		if !exists {
			unreached = append(unreached, n.Name)
		}
		all = append(all, Replica{Node: n.Node, Login: login})
	}
	switch {
	case len(all) == 0:
		return nil, fmt.Errorf("%s had the only replica of the store; %s", lost.Name, WithoutSurvivors)
	case len(unreached) > 0:
		const format = "the store has no quorum, and there is no SSH login to %s, whose replica may have the newest data; " +
			"start that server, or add its address with 'nodectl context update'; if it is lost too, run 'sudo nodectl recover' on a surviving replica first"
		return nil, fmt.Errorf(format, english.WordSeries(unreached, "and"))
	case surviving > voters/2:
		return nil, fmt.Errorf("the store has no quorum, although it has enough voters without %s; see 'systemctl status kvd' on them, and check their network", lost.Name)
	}
	return all, nil
}

// WithoutSurvivors is the advice for a cluster that has lost all its replicas.
const WithoutSurvivors = "'nodectl install --restore DESTINATION HOST' brings the cluster back from its backups"

// Newest returns the replica with the highest term or, among those, with the highest index.
func Newest(all []Replica) Replica {
	return slices.MaxFunc(all, func(a, b Replica) int { return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index)) })
}

// CheckRoot fails unless each login may use sudo. It changes nothing.
func CheckRoot(ctx context.Context, all []Replica) error {
	for _, r := range all {
		if err := r.asRoot(ctx, "true"); err != nil {
			return fmt.Errorf("regaining the quorum needs sudo without a password: %w", err)
		}
	}
	return nil
}

// recoverScript outlasts its login. A node that is left halfway has neither kvd nor noded, so nothing could reach the store.
const recoverScript = `trap '' HUP PIPE; said=$(nodectl recover --yes 2>&1 </dev/null) || { echo "$said" >&2; exit 1; }`

// Regain makes the newest of the replicas the only one, and returns it. The others then get new copies by themselves.
func Regain(ctx context.Context, access local.Access, all []Replica) (heir Replica, err error) {
	for i := range all {
		if err := all[i].readPosition(ctx, access); err != nil {
			return heir, err
		}
	}
	heir = Newest(all)
	for _, r := range all {
		if r.ID == heir.ID {
			continue
		}
		if err := r.asRoot(ctx, "systemctl", "stop", "kvd.service"); err != nil {
			return heir, fmt.Errorf("cannot stop the store's daemon: %w", err)
		}
	}
	if err := heir.asRoot(ctx, "sh", "-c", recoverScript); err != nil {
		return heir, fmt.Errorf("cannot regain the quorum: %w", err)
	}
	return heir, nil
}

// readPosition starts kvd, which an interrupted command may have stopped. Without a quorum, kvd may never report that it is ready.
func (r *Replica) readPosition(ctx context.Context, access local.Access) error {
	if err := r.asRoot(ctx, "systemctl", "start", "--no-block", "kvd.service"); err != nil {
		return fmt.Errorf("cannot start the store's daemon: %w", err)
	}
	access.Endpoints = []string{local.URL(r.Address, layout.ClientPort)}
	store, err := access.Dial()
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }() // nothing was written
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	status, err := pb.NewMaintenanceClient(store.ActiveConnection()).Status(ctx, &pb.StatusRequest{}, grpc.WaitForReady(true))
	if err != nil {
		return fmt.Errorf("cannot tell how new the replica of %s is: %v; see 'journalctl -u kvd' there", r.Name, err)
	}
	r.Term, r.Index = status.RaftTerm, status.RaftIndex
	return nil
}

func (r Replica) asRoot(ctx context.Context, words ...string) error {
	if _, err := r.Login.run(ctx, openssh.AsRoot(words...)...); err != nil {
		return fmt.Errorf("%s: %w", r.Name, err)
	}
	return nil
}
