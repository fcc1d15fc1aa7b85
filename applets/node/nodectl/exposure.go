package nodectl

import (
	"context"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/contexts"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// retirePatience limits the wait for the nodes to follow a new CA.
const retirePatience = time.Minute

// retireExposedCA follows the removal or the demotion of a node, which has rotated the CA if the node had its key.
// It fails no command: the replicas do what it leaves, and until then the cluster has a problem.
func (c clusterVerbs) retireExposedCA(ctx *ucli.Context, cluster contexts.Context, node string) {
	const later = "the cluster retires the old CA within minutes, and 'nodectl problems' lists it until then"
	if own, err := local.FindRoot().State(); cluster.Dir == "" && err == nil && own.Node.Name == node { // root here is no operator any more
		c.note("the CA is replaced, because %s has its key, and all join tokens have ended; %s", node, later)
		return
	}
	err := ctl.OnContext(c.Call, ctx, cluster, false, func(ctx *ucli.Context) error {
		return ctl.WithStore(ctx, func(store *clientv3.Client) error { return c.retireWith(ctx, authority.New(store), cluster) })
	})
	if err != nil {
		c.note("warning: cannot retire the CA whose key %s has: %s; %s", node, ctl.OneLine(err.Error()), later)
	}
}

func (c clusterVerbs) retireWith(ctx *ucli.Context, a authority.Authority, cluster contexts.Context) error {
	reading, cancel := context.WithTimeout(ctx.Context, retirePatience)
	defer cancel()
	exposure, err := authority.ReadExposure(reading, a.Store, a.Now())
	if err != nil || len(exposure.Nodes) == 0 {
		return err
	}
	c.note("the CA is replaced, because its key is on the disk of %s, and all join tokens have ended", ctl.SomeNames(exposure.Nodes))
	if err := cluster.Renew(ctx.Context); err != nil {
		c.note("warning: the context needs a certificate of the new CA; give it the address of a replica where you have sudo: %s", ctl.OneLine(err.Error()))
	}
	if cluster.Name != "" {
		renewTimer(c.Call, ctx, cluster.Name) // its credentials cannot renew themselves
	}
	retiring, cancel := context.WithTimeout(ctx.Context, retirePatience)
	defer cancel()
	exposure, serial, err := a.RetireExposed(retiring)
	if err != nil {
		return err
	}
	if len(exposure.Dependents) > 0 {
		c.note("warning: that key works until you run 'nodectl ca retire'; first replace these credentials, which end with it: %s", ctl.SomeNames(exposure.Dependents))
		return nil
	}
	if _, err := a.AwaitTrust(retiring, serial); err != nil {
		return err
	}
	_ = cluster.Renew(ctx.Context) // so that the workstation distrusts the old CA too; otherwise its next renewal does that
	c.note("the old CA is retired, so that key opens nothing any more")
	return nil
}
