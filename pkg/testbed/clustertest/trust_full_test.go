//go:build full

package clustertest_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func expiry(t *testing.T, n *node) time.Time {
	return pki.Certificates(readFile(t, n, local.NodeFile))[0].NotAfter
}

// TestDegradedPowerOfTheWholeCluster cuts the power under a writer, and keeps it off until every
// certificate has expired.
func TestDegradedPowerOfTheWholeCluster(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 4, "--replicas", "3", "--cert-lifetime", "20s")
	a := c.Nodes[0]
	c.AwaitVoters(a, 3)
	for _, n := range c.Nodes { // first, they renew themselves
		first := expiry(t, n)
		clustertest.Eventually(t, func() error {
			if !expiry(t, n).After(first) {
				return fmt.Errorf("%s has not renewed its certificate", n.Name)
			}
			return nil
		})
	}
	var acknowledged []string
	var writer sync.WaitGroup
	ctx, stop := context.WithCancel(deadline(t))
	store, begun := a.Store(), make(chan struct{})
	writer.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			if key := fmt.Sprint("/w/", i); errOf(store.Put(ctx, key, "")) == nil {
				if acknowledged = append(acknowledged, key); len(acknowledged) == 50 {
					close(begun)
				}
			}
		}
	})
	<-begun
	for _, n := range c.Nodes {
		n.PowerOff()
	}
	stop()
	writer.Wait()
	for _, n := range c.Nodes {
		time.Sleep(time.Until(expiry(t, n).Add(5 * time.Second))) // its other certificates are as old
	}
	for _, n := range c.Nodes {
		n.PowerOn()
	}
	c.AwaitVoters(c.Nodes[3], 3)
	await(t, a, "n4 10.77.0.4 healthy watcher", "nodectl", "nodes")
	stored := c.Nodes[1].MustRun("kvctl", "get", "--prefix", "--keys-only", "/w/") + "\n"
	for _, key := range acknowledged {
		if !strings.Contains(stored, key+"\n") {
			t.Errorf("%s was acknowledged and is lost", key)
		}
	}
}

func TestCARotation(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 5, "--replicas", "3")
	a, offReplica, offWatcher := c.Nodes[0], c.Nodes[2], c.Nodes[4]
	c.AwaitVoters(a, 3)
	old, token := credentials(a, "old", "operator"), a.MustRun("nodectl", "ticket")
	offReplica.PowerOff()
	offWatcher.PowerOff()

	a.MustRun("nodectl", "ca", "rotate")
	await(t, a, "OK", shell(old, "ETCDCTL_ENDPOINTS=https://10.77.0.2:2379 etcdctl put /key value")...)
	fresh := credentials(a, "fresh", "operator")
	await(t, a, "old operator previous-ca", "nodectl", "credentials", "--list")
	a.MustRun("nodectl", "ca", "retire")
	await(t, a, "old operator retired-ca", "nodectl", "credentials", "--list")
	await(t, a, "unknown certificate authority", shell(old, "nodectl nodes --timeout 1s")...)
	await(t, a, "n4 10.77.0.4 healthy", shell(fresh, "nodectl nodes")...)
	newcomer := add(c)
	refused(t, newcomer, "older than the last CA rotation", "nodectl", "join", token)

	for _, n := range []*node{offReplica, offWatcher} { // they follow a routine rotation by themselves
		n.PowerOn()
		awaitPhase(t, n, "connected")
		n.PowerOff()
		await(t, a, n.Name+" "+n.Address.String()+" down", "nodectl", "nodes")
	}

	a.MustRun("nodectl", "ca", "rotate", "--retire")
	await(t, a, "unknown certificate authority", shell(fresh, "nodectl nodes --timeout 1s")...)
	for _, n := range []*node{offReplica, offWatcher} { // each might be a copy of a leaked disk
		n.PowerOn()
		await(t, n, "missed 'ca rotate --retire'", "nodectl", "cluster")
		n.MustRun("nodectl", "join", a.MustRun("nodectl", "ticket"))
	}
	c.AwaitVoters(offWatcher, 3)
	newcomer.MustRun("nodectl", "join", offReplica.MustRun("nodectl", "ticket"))
	for _, n := range c.Nodes {
		awaitPhase(t, n, "connected")
		if got, want := readFile(t, n, local.CAFile), readFile(t, a, local.CAFile); got != want || len(pki.Certificates(got)) != 1 {
			t.Errorf("%s trusts\n%s", n.Name, got)
		}
	}
}
