package agent

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/manifest"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/record"
)

func (r *round) setSecret(ctx context.Context, name, nodes string, value []byte) error {
	selector, err := rollout.ParseSelector(nodes)
	if err != nil {
		return err
	}
	_, err = secret.Set(ctx, r.store, name, time.Now(), func(s *secret.Secret) error {
		s.Selector, s.Value = selector, value
		return nil
	})
	return err
}

// createCAs stores what all control-plane nodes share, BEFORE any of them uses it.
func (r *round) createCAs(ctx context.Context) error {
	stored, err := record.Secret(ctx, r.store, record.CASecret)
	if err != nil || stored.Value != nil {
		return err
	}
	if r.cluster.Progress.Created || r.cluster.Spec.Adopted {
		return fmt.Errorf("the secret %s is gone, and Kubernetes' objects cannot be used without it", record.CASecret)
	}
	const dir = "/run/corebox-kubernetes/pki"
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // it is in memory, and goes with the unit
	for _, key := range []string{"ca", "front-proxy-ca", "sa"} {
		// Without the version, kubeadm would ask upstream for one.
		if err := do(ctx, r.kubeadm(), "init", "phase", "certs", key, "--cert-dir", dir, "--kubernetes-version", r.cluster.Spec.Version.String()); err != nil {
			return err
		}
	}
	key := make([]byte, 32)
	_, _ = rand.Read(key) // it never fails
	if err := write(dir+"/encryption.yaml", manifest.Encryption(base64.StdEncoding.EncodeToString(key)), 0o600); err != nil {
		return err
	}
	archive, err := pack(dir)
	if err != nil {
		return err
	}
	// Agents read it from the store. If noded delivered it, a wrong label would give it to a watcher.
	return r.setSecret(ctx, record.CASecret, plan.Label+"=nobody", archive)
}

func pack(dir string) ([]byte, error) {
	var archive bytes.Buffer
	compressed := gzip.NewWriter(&archive)
	entries := tar.NewWriter(compressed)
	if err := entries.AddFS(os.DirFS(dir)); err != nil {
		return nil, err
	}
	if err := entries.Close(); err != nil {
		return nil, err
	}
	err := compressed.Close()
	return archive.Bytes(), err
}

func (r *round) issueToken(ctx context.Context) error {
	if err := r.deleteToken(ctx); err != nil { // that of kubernetes.bu would never expire
		return err
	}
	command, err := execute(ctx, nil, currentDir+"/kubeadm", "token", "create", "--kubeconfig", adminConfig,
		"--ttl", plan.TokenLifetime.String(), "--description", "the secret "+record.JoinSecret, "--print-join-command")
	if err != nil {
		return err
	}
	return r.setSecret(ctx, record.JoinSecret, plan.Label, []byte(command))
}

func (r *round) revokeToken(ctx context.Context) error {
	if err := r.deleteToken(ctx); err != nil {
		return err
	}
	return secret.Delete(ctx, r.store, record.JoinSecret)
}

// deleteToken makes Kubernetes forget the token that the secret holds.
func (r *round) deleteToken(ctx context.Context) error {
	stored, err := record.Secret(ctx, r.store, record.JoinSecret)
	if err != nil {
		return err
	}
	token, err := manifest.ParseJoinToken(stored.Value)
	if err != nil {
		return nil // there is none
	}
	id, _, _ := strings.Cut(token.Token, ".")
	return administer(ctx, nil, "delete", "secret", "--namespace", "kube-system", "--ignore-not-found", "bootstrap-token-"+id)
}

// applyAddons installs those of the spec, and deletes those that it had before.
func (r *round) applyAddons(ctx context.Context) error {
	spec := r.cluster.Spec
	known := slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.cluster.Progress.Addons, spec.Addons))))
	if err := record.ChangeProgress(ctx, r.store, func(p *plan.Progress) { p.Addons = known }); err != nil {
		return err
	}
	wanted, err := manifest.Base()
	if err != nil {
		return err
	}
	for _, addon := range known {
		objects, err := manifest.Addon(spec, addon)
		if err != nil {
			return err
		}
		if spec.Has(addon) {
			wanted = slices.Concat(wanted, []byte("---\n"), objects)
			continue
		}
		if err := administer(ctx, objects, "delete", "--ignore-not-found", "--wait=false", "--filename", "-"); err != nil {
			return err
		}
	}
	if err := administer(ctx, wanted, "apply", "--server-side", "--force-conflicts", "--field-manager", "corebox", "--validate=false", "--filename", "-"); err != nil {
		return err
	}
	if err := r.restoreKubeadmAddons(ctx); err != nil {
		return err
	}
	return record.ChangeProgress(ctx, r.store, func(p *plan.Progress) {
		p.Applied, p.Addons, p.Restores = spec.Release(), spec.Addons, spec.Restores
	})
}

// restoreKubeadmAddons installs a deleted CoreDNS or kube-proxy, if the operator has asked for that. Unlike
// the phases of `kubeadm init`, those of an upgrade use the settings that the cluster has stored.
func (r *round) restoreKubeadmAddons(ctx context.Context) error {
	if r.cluster.Progress.Restores >= r.cluster.Spec.Restores {
		return nil
	}
	missing, err := r.missingKubeadmAddons(ctx)
	if err != nil {
		return err
	}
	if slices.Contains(missing, plan.CoreDNS) {
		if err := do(ctx, r.kubeadm(), "upgrade", "node", "phase", "addon", "coredns", "--patches", manifest.PatchesDir); err != nil {
			return err
		}
	}
	if slices.Contains(missing, plan.KubeProxy) {
		if err := r.restoreProxy(ctx); err != nil {
			return err
		}
	}
	missing, err = r.missingKubeadmAddons(ctx)
	if err == nil && len(missing) > 0 {
		return fmt.Errorf("kubeadm has not installed %s; see whether the ConfigMap kubeadm-config disables it", missing[0])
	}
	return err
}

func (r *round) missingKubeadmAddons(ctx context.Context) ([]plan.Addon, error) {
	seen := r.observe(ctx)
	return slices.DeleteFunc(r.cluster.Judge(r.facts.Now, seen).Missing, r.cluster.Spec.Has), seen.Err()
}

// restoreProxy stores our settings first if they were deleted too. kubeadm's own need iptables.
func (r *round) restoreProxy(ctx context.Context) error {
	_, err := getAsAdmin(ctx, "/api/v1/namespaces/kube-system/configmaps/kube-proxy")
	if errors.Is(err, errNotFound) {
		err = r.storeProxySettings(ctx)
	}
	if err != nil {
		return err
	}
	return do(ctx, r.kubeadm(), "upgrade", "node", "phase", "addon", "kube-proxy")
}

func (r *round) storeProxySettings(ctx context.Context) error {
	settings, err := manifest.Proxy(r.cluster.Spec)
	if err != nil {
		return err
	}
	return administer(ctx, nil, "create", "configmap", "--namespace", "kube-system", "kube-proxy", "--from-literal", "config.conf="+string(settings))
}

// spreadDNS replaces one of CoreDNS's pods, which both start on the first node. The new one prefers
// another node, but that may be tainted for some seconds more, or for good.
func (r *round) spreadDNS(ctx context.Context) error {
	for range 3 {
		listed, err := execute(ctx, nil, currentDir+"/kubectl", "--kubeconfig", adminConfig, "--request-timeout", "1m", "get", "pods", "--namespace", "kube-system",
			"--selector", "k8s-app=kube-dns", "--no-headers", "--output", "custom-columns=POD:.metadata.name,NODE:.spec.nodeName")
		if err != nil {
			return err
		}
		var pod, node, otherPod, otherNode string
		_, err = fmt.Sscan(listed, &pod, &node, &otherPod, &otherNode)
		if err != nil || node != otherNode { // err: an operator has scaled it down
			break
		}
		if err := administer(ctx, nil, "delete", "pod", "--namespace", "kube-system", "--ignore-not-found", otherPod); err != nil {
			return err
		}
		clock.Sleep(ctx, busyInterval) // for the scheduler, which also had the time that the pod took to stop
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return record.ChangeProgress(ctx, r.store, func(p *plan.Progress) { p.Spread = true })
}

func (r *round) approve(ctx context.Context) error {
	return administer(ctx, nil, append([]string{"certificate", "approve", "--"}, r.cluster.Approvable(r.facts.Requests)...)...)
}

func (r *round) forget(ctx context.Context) error {
	for _, name := range r.cluster.Gone() {
		if err := administer(ctx, nil, "delete", "node", "--ignore-not-found", "--wait=false", "--", name); err != nil {
			return err
		}
		if err := record.Forget(ctx, r.store, name); err != nil {
			return err
		}
	}
	return nil
}
