package nodectl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/contexts"
	"github.com/corebox-os/corebox/applets/internal/openssh"
	"github.com/corebox-os/corebox/applets/node/nodectl/internal/survivors"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/noded/overview"
)

// This file finds out what is left of a cluster, for `nodectl replace --lost`. It changes nothing.

// findWayIn chooses the addresses that respond. If the context has only the lost node's, it tries NEW and the replicas that
// the credentials name.
func (l *lostVerb) findWayIn() error {
	ctx, present := l.ctx.Context, l.cluster.Addresses
	if len(present) == 0 {
		return nil
	}
	var failures []error
	var usable []string
	for _, address := range present {
		var err error
		if survivors.IsSSH(address) {
			login := survivors.Try(ctx, address, false)
			l.logins, err = append(l.logins, login), login.Failure
		} else {
			_, err = l.cluster.NodeAt(ctx, address)
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("  %s: %w", address, err))
		} else {
			usable = append(usable, address)
		}
	}
	target, _ := openssh.Parse(l.request.New) // the name of a node may be that of a host too
	for _, host := range append(contexts.Context{Dir: l.cluster.Dir}.Entries(), target.Host) {
		address := survivors.Guess(present, host)
		if len(usable) > 0 || l.logins.Has(address) {
			continue
		}
		login := survivors.Try(ctx, address, true)
		if login.Failure == nil {
			_, login.Failure = l.cluster.NodeAt(ctx, address) // it may be of another cluster
		}
		l.logins = append(l.logins, login)
		if login.Failure == nil {
			usable = append(usable, address)
		}
	}
	if len(usable) == 0 {
		const format = "no node of the cluster %s responds:\n%w\nif a node has survived, give its address to 'nodectl context update %[1]s ssh://core@HOST'; if %[3]s was the only one, %[4]s"
		return fmt.Errorf(format, l.cluster.Name, errors.Join(failures...), l.request.Old, survivors.WithoutSurvivors)
	}
	l.cluster.Addresses = usable
	return nil
}

// readNodes falls back to one replica's copy.
func (l *lostVerb) readNodes(store *clientv3.Client) (nodes []overview.Node, hasQuorum bool, err error) {
	const patience = 5 * time.Second
	brief, cancel := context.WithTimeout(l.ctx.Context, patience)
	defer cancel()
	cluster, err := overview.Read(brief, store)
	if !local.NoQuorum(err) {
		return cluster.Nodes, true, err
	}
	longer, cancel := context.WithTimeout(l.ctx.Context, 3*patience)
	defer cancel()
	cluster, err = overview.ReadCopy(longer, store, false)
	if local.NoQuorum(err) {
		const format = "no replica of the store responds; if one has survived, see 'systemctl status kvd' there, and otherwise %s"
		return nil, false, fmt.Errorf(format, survivors.WithoutSurvivors)
	}
	return cluster.Nodes, false, err
}

// survey takes the context's addresses.
func (l *lostVerb) survey(client *apps.Client, present []string) error {
	nodes, hasQuorum, err := l.readNodes(client.Store)
	if err != nil {
		return err
	}
	l.lost, err = client.FindLost(l.ctx.Context, l.request.Old, hasQuorum)
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(slices.Clone(nodes), func(n overview.Node) bool { return n.ID == l.lost.ID })
	if err := l.findSuccessor(others); err != nil {
		return err
	}
	if err := l.checkSilent(client, nodes); err != nil {
		return err
	}
	var remaining []registry.Node
	for _, n := range others {
		remaining = append(remaining, n.Node)
		_, hasLogin := l.logins.Of(n.Node)
		isWanted := n.Replica && !hasQuorum || n.ID == l.successor.ID && len(l.logins) > 0
		if address := survivors.Guess(present, n.Address.String()); isWanted && !hasLogin && !l.logins.Has(address) {
			l.logins = append(l.logins, survivors.Try(l.ctx.Context, address, true))
		}
	}
	isAnotherDown := slices.ContainsFunc(others, func(n overview.Node) bool { return n.Health == overview.Down })
	l.addresses = l.logins.Addresses(present, l.lost.Node, l.successor, remaining, isAnotherDown)
	if hasQuorum { // a node that only cannot be connected to still renews its lease
		return l.await(client.Store, l.lost.Name+" counts as down", func(nodes []overview.Node) bool {
			return !slices.ContainsFunc(nodes, func(n overview.Node) bool { return n.ID == l.lost.ID && n.Status != nil })
		})
	}
	l.replicas, err = survivors.Replicas(nodes, l.lost.Node, l.logins)
	if err != nil {
		return err
	}
	return survivors.CheckRoot(l.ctx.Context, l.replicas)
}

func (l *lostVerb) findSuccessor(others []overview.Node) error {
	name := l.request.New
	if l.request.IsPending && l.ctx.IsSet("name") {
		name = l.ctx.String("name")
	}
	target, _ := openssh.Parse(l.request.New) // prepareInstall has checked a server's
	at := slices.IndexFunc(others, func(n overview.Node) bool { return n.Name == name || n.Address.String() == target.Host })
	switch {
	case at >= 0 && others[at].Health == overview.Down:
		return fmt.Errorf("%s is down; start it or, if it is lost too, run 'nodectl remove %[1]s' first", others[at].Name)
	case at >= 0:
		l.successor = others[at].Node
	case l.request.IsPending:
		l.successor = registry.Node{Name: name}
	case name == l.lost.Name:
		return fmt.Errorf("%s cannot replace itself; for a new server with that name, write USER@HOST --name %[1]s", name)
	default:
		return fmt.Errorf("%w; write a server to install as USER@HOST", registry.UnknownError(name))
	}
	return nil
}

// checkSilent fails if the lost node responds to this host, or to any other node. Only its own key or ID counts, because a
// new server may have its address.
func (l *lostVerb) checkSilent(client *apps.Client, nodes []overview.Node) error {
	ctx, lost := l.ctx.Context, l.lost.Node
	if login, responds := l.logins.Of(lost); responds {
		return l.refuseAlive("it responds at " + login.Address)
	}
	if lost.ID == "" { // `nodectl remove` has deleted all that was known of it
		return nil
	}
	signs := make(chan string, len(nodes)+2)
	var probes sync.WaitGroup
	probes.Go(func() {
		if contexts.Responds(ctx, client.Access, lost) {
			signs <- "it responds to this host"
		}
	})
	probes.Go(func() { // its containers run also while its noded does not
		login := survivors.Try(ctx, survivors.Guess(l.cluster.Addresses, lost.Address.String()), true)
		if _, responds := (survivors.Logins{login}).Of(lost); responds {
			signs <- "it responds at " + login.Address
		}
	})
	for _, n := range nodes {
		if n.ID == lost.ID || n.Health == overview.Down {
			continue
		}
		probes.Go(func() {
			reaches, err := contexts.Reaches(ctx, client.Access, n.Node, lost)
			if reaches {
				signs <- "it responds to " + n.Name
			}
			if err != nil {
				l.Warnf("cannot ask %s whether it reaches %s: %v", n.Name, lost.Name, err)
			}
		})
	}
	probes.Wait()
	if len(signs) > 0 {
		return l.refuseAlive(<-signs)
	}
	return ctx.Err()
}

func (l *lostVerb) refuseAlive(sign string) error {
	return fmt.Errorf("%s is not lost: %s; leave out --lost to move its data without a loss, or switch it off first", l.lost.Name, sign)
}
