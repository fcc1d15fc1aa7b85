package nodectl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/contexts"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/applets/node/nodectl/internal/survivors"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/noded/overview"
)

// This file has the steps of `nodectl replace --lost`. replace_lost_survey.go reads their facts. A repeated command skips
// each step that is done.

// lostPatience limits each wait for the cluster's members.
const lostPatience = 2 * time.Minute

// A lostVerb is one such command.
type lostVerb struct {
	*replaceVerb
	givenUp []string
	// cluster has the addresses for the next connection, and addresses are those that its context gets.
	cluster   contexts.Context
	addresses []string
	logins    survivors.Logins

	lost      apps.LostNode
	successor registry.Node       // it has only a name until it is installed
	replicas  []survivors.Replica // empty unless the quorum has to be regained
}

// replaceLost is the command with --lost. Nothing has connected to the cluster yet.
func (v *replaceVerb) replaceLost(install serverInstall) error {
	l := &lostVerb{replaceVerb: v, givenUp: repeated.Of(v.ctx, "empty-volumes"), cluster: ctl.SelectedCluster(v.ctx)}
	present := l.cluster.Addresses
	if err := l.findWayIn(); err != nil {
		return err
	}
	err := l.connected(true, func(client *apps.Client) error {
		if err := l.survey(client, present); err != nil {
			return err
		}
		return l.propose(client, present)
	})
	if err != nil || v.request.DryRun {
		return err
	}
	if err := l.updateContext(present); err != nil {
		return err
	}
	if len(l.replicas) > 0 {
		if err := l.connected(false, l.regainQuorum); err != nil {
			return err
		}
	}
	if err := l.connected(false, l.removeLost); err != nil {
		return err
	}
	// Now, because the replicas would otherwise do it while the data is being restored.
	clusterVerbs{l.Call}.retireExposedCA(l.ctx, l.cluster, l.lost.Name)
	return l.connected(false, func(client *apps.Client) error {
		if install != nil {
			l.successor.Name, err = install(apps.Capacity{})
		}
		if err != nil {
			return fmt.Errorf("%w; %s is removed, and the same command goes on from here, also with another server", err, l.lost.Name)
		}
		return l.bringBack(client)
	})
}

// connected makes a new connection, because the last one may have led through a node that has restarted since.
func (l *lostVerb) connected(announce bool, use func(*apps.Client) error) error {
	return ctl.OnContext(l.Call, l.ctx, l.cluster, announce, func(ctx *ucli.Context) error {
		if _, err := ctl.OperatorAccess(ctx); err != nil {
			return err
		}
		return l.WithClient(ctx, use)
	})
}

func (l *lostVerb) propose(client *apps.Client, present []string) error {
	successor := l.successor
	kept := l.lost.Bequeath(&successor)
	p := l.lost.Plan(l.ctx.Context, successor, l.givenUp, time.Now())
	var steps []string
	if !slices.Equal(present, l.addresses) {
		steps = append(steps, fmt.Sprintf("give the context %s the addresses %s", l.cluster.Name, strings.Join(l.addresses, ", ")))
	}
	if len(l.replicas) > 0 {
		var names []string
		for _, r := range l.replicas {
			names = append(names, r.Name)
		}
		const format = "regain the quorum from the newest surviving replica (%s), and stop the others; changes to the store that only %s had are lost"
		steps = append(steps, fmt.Sprintf(format, strings.Join(names, ", "), l.lost.Name))
	}
	if !l.lost.IsRemoved {
		steps = append(steps, "remove "+l.lost.Name+", and revoke its certificates")
	}
	if hasKey := l.lost.Replica || l.lost.Lost; hasKey && !l.lost.IsRemoved {
		steps[len(steps)-1] += "; replace the CA, whose key it has"
	}
	if l.request.IsPending {
		steps = append(steps, "erase and install "+l.request.New+", unless it is a node already")
	}
	if successor.Labels.String() != l.successor.Labels.String() {
		steps = append(steps, fmt.Sprintf("give %s the labels %s", successor.Name, successor.Labels))
	}
	for i, step := range append(steps, p.Lines...) {
		l.Sayf("%d. %s", i+1, step)
	}
	if len(kept) > 0 {
		l.Sayf("note: %s keeps its own values of the labels %s", successor.Name, strings.Join(kept, ", "))
	}
	if len(p.Domains) > 0 {
		l.Sayf("note: the DNS records of %s have to lead to %s; you can change them now", strings.Join(p.Domains, ", "), successor.Name)
	}
	if p.Refusal != nil || l.request.DryRun || l.request.Yes {
		return p.Refusal
	}
	return l.lost.Consent().Obtain(client.Ask)
}

// updateContext comes first, so that other commands and a repeated one find the survivors.
func (l *lostVerb) updateContext(present []string) error {
	if l.cluster.Name == "" || len(present) == 0 {
		return nil
	}
	l.cluster.Addresses = l.addresses
	if slices.Equal(present, l.addresses) {
		return nil
	}
	store, err := contexts.UserStore()
	if err != nil {
		return err
	}
	l.Sayf("the context %s now has %s", l.cluster.Name, strings.Join(l.addresses, ", "))
	return setAddresses(l.Call, l.ctx, store, l.cluster.Name, l.addresses)
}

// regainQuorum looks for the lost node once more, because the question may have waited for hours.
func (l *lostVerb) regainQuorum(client *apps.Client) error {
	nodes, hasQuorum, err := l.readNodes(client.Store)
	if err != nil {
		return err
	}
	if err := l.checkSilent(client, nodes); err != nil || hasQuorum {
		return err
	}
	l.Sayf("regaining the quorum")
	heir, err := survivors.Regain(l.ctx.Context, client.Access, l.replicas)
	if err == nil {
		l.Sayf("the store has a quorum again, with the replica of %s; all join tokens have ended", heir.Name)
	}
	return err
}

func (l *lostVerb) removeLost(client *apps.Client) error {
	ctx, cancel := context.WithTimeout(l.ctx.Context, lostPatience)
	defer cancel()
	if err := client.RememberLost(ctx, l.lost); err != nil {
		return err
	}
	entries, _, err := registry.List(ctx, client.Store)
	at := slices.IndexFunc(entries, func(e registry.Entry) bool { return e.ID == l.lost.ID })
	if err != nil || at < 0 {
		return err
	}
	if entries[at].Status != nil {
		return l.refuseAlive("it has come back")
	}
	a := authority.New(client.Store)
	if err := a.Avoid(ctx, l.lost.Name); err != nil {
		return err
	}
	if _, err := a.Remove(ctx, l.lost.Name); err != nil {
		return fmt.Errorf("cannot remove %s: %w", l.lost.Name, err)
	}
	l.Sayf("removed %s", l.lost.Name)
	return nil
}

func (l *lostVerb) bringBack(client *apps.Client) error {
	isUp := func(nodes []overview.Node) bool {
		return slices.ContainsFunc(nodes, func(n overview.Node) bool { return n.Name == l.successor.Name && n.Status != nil })
	}
	if err := l.await(client.Store, l.successor.Name+" is up", isUp); err != nil {
		return err
	}
	brief, cancel := context.WithTimeout(l.ctx.Context, lostPatience)
	defer cancel()
	successor, err := registry.Change(brief, client.Store, l.successor.Name, func(n *registry.Node) error {
		l.lost.Bequeath(n)
		return n.Labels.Check()
	})
	if err != nil {
		return fmt.Errorf("cannot label %s: %w", l.successor.Name, err)
	}
	return interruptibly(l.ctx.Context, func(ctx context.Context) error {
		domains, err := client.BringBack(ctx, l.lost, successor, l.givenUp)
		if ctx.Err() == nil {
			l.conclude(successor, domains, err == nil)
		}
		return err
	})
}

// conclude says what only the owner can do.
func (l *lostVerb) conclude(successor registry.Node, domains []string, isComplete bool) {
	if isComplete {
		l.Sayf("%s has replaced %s; keep that server off", successor.Name, l.lost.Name)
	}
	if successor.Address == l.lost.Address {
		l.Sayf("DNS: %s has the address of the lost node, so records with that address stay as they are", successor.Name)
		return
	}
	for _, domain := range domains {
		l.Sayf("DNS: point %s at %s (%s)", domain, successor.Name, successor.Address)
	}
	l.Sayf("DNS: change any other record that leads to the lost server; 'appctl https' shows the certificates, and 'appctl status -p NAME' then checks a site")
}

// await polls the nodes until a condition holds.
func (l *lostVerb) await(store *clientv3.Client, what string, holds func([]overview.Node) bool) error {
	ctx, cancel := context.WithTimeout(l.ctx.Context, lostPatience)
	defer cancel()
	for isFirst := true; ; isFirst = false {
		cluster, err := overview.Read(ctx, store)
		if err == nil && holds(cluster.Nodes) {
			return nil
		}
		if err != nil && !local.NoQuorum(err) {
			return err
		}
		if isFirst {
			l.Sayf("waiting until %s", what)
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return cmp.Or(l.ctx.Err(), errors.New("it has taken too long until "+what+"; see 'nodectl nodes', and run this command again"))
		}
	}
}
