package agent

import (
	"context"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/record"
)

// Each of these files says that the node is cordoned for one reason, and not by an operator.
const (
	updateMark  = "/var/lib/kubelet/cordoned-for-update"
	upgradeMark = "/var/lib/kubelet/cordoned-for-upgrade"
)

// kubectl runs with the kubelet's credentials, which every node has.
func kubectl(ctx context.Context, args ...string) error {
	return do(ctx, "/opt/bin/kubectl", append([]string{"--kubeconfig", kubeletConfig, "--server", "https://" + clusterAPI}, args...)...)
}

// agentDrainTime is short because the agent does nothing else meanwhile. It tries again.
const agentDrainTime = 2 * time.Minute

func drain(ctx context.Context, name, mark string, limit time.Duration) error {
	n, err := getNode(ctx, name)
	if err != nil {
		return err
	}
	byOperator := n.Spec.Unschedulable && !exists(updateMark) && !exists(upgradeMark)
	if !byOperator {
		if err := write(mark, nil, 0o644); err != nil {
			return err
		}
	}
	return kubectl(ctx, "drain", name, "--ignore-daemonsets", "--delete-emptydir-data", "--force", "--timeout", limit.String())
}

// uncordon leaves the node cordoned if there is another reason for that.
func uncordon(ctx context.Context, name, mark string) error {
	if !exists(mark) {
		return nil
	}
	if !exists(updateMark) || !exists(upgradeMark) {
		if err := kubectl(ctx, "uncordon", name); err != nil {
			return err
		}
	}
	return remove(mark)
}

// isAlone reports whether a node's pods have nowhere to go.
func isAlone(c plan.Cluster, name string) bool {
	return !slices.ContainsFunc(c.Members, func(m plan.Member) bool { return m.Name != name })
}

// BeforeReboot drains the node, for the updater's pre-reboot hook.
func BeforeReboot(ctx context.Context, store clientv3.KV) error {
	if !exists(joinedFile) {
		return nil
	}
	node, err := local.FindRoot().State()
	if err != nil {
		return err
	}
	call, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	cluster, err := record.Read(call, store, keyspace.Stale())
	if err != nil || isAlone(cluster, node.Node.Name) {
		return err
	}
	return drain(ctx, node.Node.Name, updateMark, 20*time.Minute)
}

// AfterReboot uncordons the node when it is ready. One that has not rebooted after all must give up
// the reboot lock even if it is not.
func AfterReboot(ctx context.Context, rebooted bool) error {
	if !exists(updateMark) {
		return nil
	}
	node, err := local.FindRoot().State()
	if err != nil {
		return err
	}
	if rebooted {
		if err := await(ctx, 25*time.Minute, func() error { return checkReady(ctx, node.Node.Name, plan.Version{}) }); err != nil {
			return err
		}
	}
	return uncordon(ctx, node.Node.Name, updateMark)
}
