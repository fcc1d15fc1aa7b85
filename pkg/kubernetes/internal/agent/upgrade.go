package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/manifest"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/record"
)

func (r *round) upgradeCluster(ctx context.Context) error {
	version := r.cluster.Spec.Version
	// The check CreateJob gives a pod 15 seconds on any node, also on one that has just died.
	if err := r.reconfigure(ctx, "upgrade", "apply", "--yes", "--ignore-preflight-errors", "CreateJob", version.String()); err != nil {
		return err
	}
	return record.ChangeProgress(ctx, r.store, func(p *plan.Progress) { p.Uploaded = version })
}

func (r *round) upgradeNode(ctx context.Context) error { return r.reconfigure(ctx, "upgrade", "node") }

// reconfigure runs one of kubeadm's upgrades. On a control-plane node they renew the certificates, and restart its programs.
func (r *round) reconfigure(ctx context.Context, args ...string) error {
	if err := rewrite(ctx, r.kubeadm(), append(args, "--patches", manifest.PatchesDir)...); err != nil {
		return err
	}
	if r.self.Joined == plan.ControlPlane {
		if err := r.awaitControlPlane(ctx); err != nil {
			return err
		}
	}
	return changeState(func(s *state) { s.Configured, s.Certificate = r.cluster.Spec.Version, certificateHash() })
}

func (r *round) upgradeKubelet(ctx context.Context) error {
	version := r.cluster.Spec.Version
	if err := changeState(func(s *state) { s.Upgrading = true }); err != nil {
		return err
	}
	if r.self.Configured != version {
		if err := r.upgradeNode(ctx); err != nil {
			return err
		}
	}
	if r.self.Kubelet != version {
		if err := r.replaceKubelet(ctx); err != nil {
			return err
		}
	}
	if err := do(ctx, "systemctl", "restart", "kubelet.service"); err != nil {
		return err
	}
	if err := await(ctx, startTime, func() error { return checkReady(ctx, r.self.Name, version) }); err != nil {
		return fmt.Errorf("the node is not ready: %w", err)
	}
	if r.self.Joined == plan.ControlPlane {
		if err := r.awaitControlPlane(ctx); err != nil {
			return err
		}
	}
	if err := uncordon(ctx, r.self.Name, upgradeMark); err != nil {
		return err
	}
	return changeState(func(s *state) { s.Upgrading = false })
}

// replaceKubelet drains the node, and leaves the new kubelet to be started.
func (r *round) replaceKubelet(ctx context.Context) error {
	if !isAlone(r.cluster, r.self.Name) {
		// A node whose kube-proxy is being replaced keeps sending requests to evicted pods. One that is
		// down holds that rollout up for good, so this only waits.
		if err := await(ctx, agentDrainTime, func() error { return checkProxies(ctx) }); err != nil {
			r.log.WithError(err).Warn("not waiting any longer for kube-proxy")
		}
		if err := drain(ctx, r.self.Name, upgradeMark, agentDrainTime); err != nil {
			return err
		}
	}
	if err := switchTo(r.cluster.Spec.Version); err != nil {
		return err
	}
	if r.self.Joined != plan.ControlPlane {
		return nil
	}
	// A kubelet of another minor version replaces the static pods, but only AFTER it has reported Ready,
	// and so during the next node's drain. If they are stopped first, their return can be waited for.
	if err := do(ctx, "systemctl", "stop", "kubelet.service"); err != nil {
		return err
	}
	return r.stopControlPlane(ctx)
}

// awaitControlPlane waits until the cluster has recovered from a restart of this node's control plane,
// so that the next node may begin. Without controllers, evicted pods stay in their Services. And this
// node's kubelet uses only the local API server, so its pods may have been taken out of theirs.
func (r *round) awaitControlPlane(ctx context.Context) error {
	if err := await(ctx, startTime, func() error { return checkServing(ctx) }); err != nil {
		return err
	}
	if err := awaitControllers(ctx); err != nil {
		return err
	}
	if !r.self.Ready {
		return nil
	}
	return await(ctx, startTime, func() error { return checkReady(ctx, r.self.Name, plan.Version{}) })
}

// awaitControllers waits until a controller manager renews its lease, and has had time to fill its caches.
func awaitControllers(ctx context.Context) error {
	const warmUp = 10 * time.Second
	var first time.Time
	return await(ctx, startTime, func() error {
		acquired, renewed, err := controllersLease(ctx)
		if err != nil {
			return err
		}
		if first.IsZero() {
			first = renewed
		}
		if renewed.Equal(first) || renewed.Sub(acquired) < warmUp {
			return errors.New("no kube-controller-manager is the leader")
		}
		return nil
	})
}

// renew only writes the certificates. The next round finds the control plane stale.
func (r *round) renew(ctx context.Context) error {
	if err := rewrite(ctx, currentDir+"/kubeadm", "certs", "renew", "all"); err != nil {
		return err
	}
	return changeState(func(s *state) { s.Renewals = r.cluster.Spec.Renewals })
}

// enroll lets the kubelet ask for a new certificate, as when it joined. A control-plane node needs no
// token for that, and so no other node.
func (r *round) enroll(ctx context.Context) error {
	const bootstrapConfig = "/etc/kubernetes/bootstrap-kubelet.conf"
	config, err := r.bootstrapConfig()
	if err != nil {
		return err
	}
	if err := write(bootstrapConfig, config, 0o600); err != nil {
		return err
	}
	if err := do(ctx, "systemctl", "restart", "kubelet.service"); err != nil {
		return err
	}
	err = await(ctx, startTime, func() error {
		if hasLapsed() {
			return errors.New("the kubelet has got no new one; see 'journalctl -u kubelet'")
		}
		return nil
	})
	if err != nil {
		return err
	}
	return remove(bootstrapConfig)
}

func (r *round) bootstrapConfig() ([]byte, error) {
	if r.self.Joined == plan.ControlPlane {
		return os.ReadFile(adminConfig)
	}
	token, err := readToken()
	return manifest.Bootstrap(token), err
}

// restart stops the control plane's containers, and the kubelet starts new ones. They read their
// kubeconfigs, and kvd's CAs, only when they start.
func (r *round) restart(ctx context.Context) error {
	certificate, storeCA := certificateHash(), hashOf(local.KubernetesCAFile)
	if err := r.stopControlPlane(ctx); err != nil {
		return err
	}
	if err := changeState(func(s *state) { s.Certificate, s.StoreCA = certificate, storeCA }); err != nil {
		return err
	}
	return r.awaitControlPlane(ctx)
}

func (r *round) stopControlPlane(ctx context.Context) error {
	var running []string
	for _, name := range controlPlanePrograms() {
		ids, err := execute(ctx, nil, "box", "ps", "--quiet", "--filter", "label=io.kubernetes.pod.namespace=kube-system",
			"--filter", "label=io.kubernetes.pod.name="+name+"-"+r.self.Name, "--filter", "label=io.kubernetes.container.name="+name)
		if err != nil {
			return err
		}
		running = append(running, strings.Fields(ids)...)
	}
	if len(running) == 0 {
		return nil
	}
	return do(ctx, "box", append([]string{"stop", "--timeout", "20"}, running...)...)
}
