package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/manifest"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/record"
)

const (
	kubeadmFile = "/run/corebox-kubernetes/kubeadm.yaml"
	rootConfig  = "/root/.kube/config"

	// serviceFile gives manifest.APIName this node's address while its API server is ready.
	serviceFile = "/etc/corebox/services.d/kube-apiserver.conf"
	serviceText = "PORT=" + manifest.APIPort + "\nCHECK=https /readyz\nUNIT=kubelet.service\n"
	// scriptedService is the same service, as kubernetes.bu registers it until the next boot.
	scriptedService = "/run/corebox/services.d/kube-apiserver.6443.tcp.conf"

	// startTime is how long a kubelet or an API server may take to be ready.
	startTime = 5 * time.Minute
)

func (r *round) create(ctx context.Context) error {
	if err := r.createCAs(ctx); err != nil {
		return err
	}
	if err := r.begin(ctx, nil); err != nil {
		return err
	}
	// After a restore, the objects exist and may have been edited. Only a backup from the first
	// minutes of an upgrade has a configuration that does not fit the programs.
	spec, progress := r.cluster.Spec, r.cluster.Progress
	keepsConfig := progress.Uploaded == spec.Version || spec.Adopted && progress.Uploaded == plan.Version{}
	var skipped []string
	if keepsConfig { // otherwise kubeadm would store that the add-ons are disabled, and never upgrade them
		skipped = append(skipped, "addon", "upload-config/kubeadm")
	}
	if keepsConfig && spec.Version.Minor > 33 { // in 1.33 this phase also annotates the node
		skipped = append(skipped, "upload-config/kubelet")
	}
	if err := do(ctx, r.kubeadm(), "init", "--config", kubeadmFile, "--skip-token-print", "--skip-phases="+strings.Join(skipped, ",")); err != nil {
		return err
	}
	if err := record.ChangeProgress(ctx, r.store, func(p *plan.Progress) { p.Created, p.Uploaded = true, spec.Version }); err != nil {
		return err
	}
	if err := r.finish(ctx); err != nil || !keepsConfig {
		return err
	}
	return r.applyStoredConfig(ctx)
}

// applyStoredConfig gives the first node of a restored cluster the operator's settings, which the others
// get when they join. If the control plane does not start with them, kubeadm takes them back.
func (r *round) applyStoredConfig(ctx context.Context) error {
	// kubeadm reads the node's address from this pod, which may still be that of a lost node with the same name.
	err := await(ctx, startTime, func() error {
		pod, err := getAsAdmin(ctx, "/api/v1/namespaces/kube-system/pods/kube-apiserver-"+r.self.Name)
		if err == nil && !bytes.Contains(pod, []byte(`"`+r.self.Address.String()+":"+manifest.APIPort+`"`)) {
			return errors.New("the kubelet has not registered its API server")
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := r.reconfigure(ctx, "upgrade", "node", "--skip-phases", "addon"); err != nil {
		return err
	}
	return do(ctx, "systemctl", "restart", "kubelet.service")
}

func readToken() (manifest.JoinToken, error) {
	command, err := os.ReadFile(tokenFile)
	if err != nil {
		return manifest.JoinToken{}, err
	}
	return manifest.ParseJoinToken(command)
}

func (r *round) join(ctx context.Context) error {
	token, err := readToken()
	if err != nil {
		return err
	}
	if err := r.begin(ctx, &token); err != nil {
		return err
	}
	if err := do(ctx, r.kubeadm(), "join", "--config", kubeadmFile); err != nil {
		return err
	}
	return r.finish(ctx)
}

// begin undoes an attempt that failed, and writes what kubeadm needs.
func (r *round) begin(ctx context.Context, token *manifest.JoinToken) error {
	if r.self.Begun {
		if err := r.resetKubeadm(ctx); err != nil {
			return err
		}
	}
	if exists(kubeletConfig) {
		return errors.New("this node is in another Kubernetes cluster; run 'kubeadm reset' on it")
	}
	if err := write(begunFile, nil, 0o644); err != nil {
		return err
	}
	if err := switchTo(r.cluster.Spec.Version); err != nil {
		return err
	}
	config, err := manifest.Kubeadm(r.cluster.Spec, r.self, token)
	if err != nil {
		return err
	}
	if err := write(kubeadmFile, config, 0o600); err != nil {
		return err
	}
	if r.self.Role != plan.ControlPlane {
		return nil
	}
	cas, err := record.Secret(ctx, r.store, record.CASecret)
	if err != nil {
		return err
	}
	if err := unpack(bytes.NewReader(cas.Value), pkiDir, func(string) bool { return true }); err != nil {
		return fmt.Errorf("cannot unpack the secret %s: %w", record.CASecret, err)
	}
	if err := os.MkdirAll("/root/.kube", 0o700); err != nil {
		return err
	}
	if !exists(rootConfig) {
		if err := os.Symlink(adminConfig, rootConfig); err != nil {
			return err
		}
	}
	return write(serviceFile, []byte(serviceText), 0o644)
}

// finish marks the node as joined. All of kubeadm's files are on disk BEFORE the mark.
func (r *round) finish(ctx context.Context) error {
	if err := r.noteMembership(); err != nil {
		return err
	}
	unix.Sync()
	if err := write(joinedFile, []byte(r.self.Role+"\n"), 0o644); err != nil {
		return err
	}
	if err := remove(begunFile, kubeadmFile); err != nil {
		return err
	}
	if r.self.Role != plan.ControlPlane {
		return nil
	}
	return await(ctx, startTime, func() error { return checkServing(ctx) })
}

func (r *round) noteMembership() error {
	spec := r.cluster.Spec
	return changeState(func(s *state) {
		*s = state{Cluster: spec.ID, Configured: spec.Version, Renewals: spec.Renewals, Certificate: certificateHash(), StoreCA: hashOf(local.KubernetesCAFile)}
	})
}

// adopt takes over a node that kubernetes.bu has joined. It restarts nothing.
func (r *round) adopt(ctx context.Context) error {
	n, err := getNode(ctx, r.self.Name)
	if err != nil {
		return err
	}
	if n.kubelet() != r.cluster.Spec.Version {
		return fmt.Errorf("its kubelet is %s, not %s; give 'nodectl kubernetes enable' the --version that all nodes run", n.kubelet(), r.cluster.Spec.Version)
	}
	if err := switchTo(r.cluster.Spec.Version); err != nil {
		return err
	}
	if r.self.Joined == plan.ControlPlane {
		if err := write(serviceFile, []byte(serviceText), 0o644); err != nil {
			return err
		}
	}
	return r.noteMembership()
}

// register brings back a Node object that was deleted. A kubelet creates one only when it starts.
func (r *round) register(ctx context.Context) error {
	if err := do(ctx, "systemctl", "try-restart", "kubelet.service"); err != nil {
		return err
	}
	return await(ctx, startTime, func() error {
		_, err := getNode(ctx, r.self.Name)
		return err
	})
}

// roleLabel is kubeadm's. A kubelet that registers again may not give it to itself.
const roleLabel = "node-role.kubernetes.io/control-plane"

func (r *round) labelNode(ctx context.Context) error {
	return administer(ctx, nil, "label", "node", "--overwrite", "--", r.self.Name, roleLabel+"=")
}

func (r *round) leave(ctx context.Context) error {
	if r.self.Ready && !slices.Contains(r.cluster.Spec.Undrained, r.self.Name) { // otherwise its pods are evicted when the node is deleted
		if err := drain(ctx, r.self.Name, upgradeMark, agentDrainTime); err != nil {
			return err
		}
	}
	return r.reset(ctx)
}

// reset removes all of Kubernetes from the node, except for the data of volumes.
func (r *round) reset(ctx context.Context) error {
	if err := write(begunFile, nil, 0o644); err != nil { // so that an interrupted reset is repeated
		return err
	}
	if err := remove(serviceFile, scriptedService); err != nil {
		return err
	}
	if err := r.resetKubeadm(ctx); err != nil {
		return err
	}
	if target, _ := os.Readlink(rootConfig); target == adminConfig {
		if err := remove(rootConfig); err != nil {
			return err
		}
	}
	if err := removeNetwork(); err != nil {
		return fmt.Errorf("cannot remove the pod network: %w", err)
	}
	if err := prune(ctx); err != nil {
		return err
	}
	if err := os.RemoveAll(programsDir); err != nil {
		return err
	}
	return remove(begunFile)
}

func (r *round) resetKubeadm(ctx context.Context) error {
	for _, program := range []string{currentDir + "/kubeadm", "/opt/bin/kubeadm"} { // the latter is kubernetes.bu's
		if _, err := os.Stat(program); err != nil {
			continue
		}
		// With a kubeconfig it would wait for an API server, only to learn of etcd.
		err := do(ctx, program, "reset", "--force", "--cri-socket", manifest.CRISocket, "--kubeconfig", "/nonexistent", "--skip-phases", "remove-etcd-member")
		if err != nil {
			return err
		}
		break
	}
	if exists(joinedFile) { // kubeadm only warns if it cannot empty the directory
		return errors.New("kubeadm has left files in /var/lib/kubelet; see 'journalctl -u corebox-kubernetes'")
	}
	// Nor does it fail if it cannot stop the pods.
	running, err := execute(ctx, nil, "box", "ps", "--quiet", "--filter", "label=io.kubernetes.pod.uid")
	if err == nil && running != "" {
		return errors.New("kubeadm has left pods running; see 'journalctl -u corebox-kubernetes'")
	}
	return err
}

// removeNetwork undoes the work of kube-proxy and Flannel. A node that joins again may get another subnet.
func removeNetwork() error {
	if err := remove(networkFile, leaseFile, "/etc/cni/net.d/10-pods.conflist"); err != nil {
		return err
	}
	for _, name := range []string{"cni0", "flannel.1"} {
		link, err := netlink.LinkByName(name)
		if err != nil {
			continue
		}
		if err := netlink.LinkDel(link); err != nil {
			return err
		}
	}
	conn := new(nftables.Conn)
	tables, err := conn.ListTables()
	if err != nil {
		return err
	}
	for _, table := range tables {
		if slices.Contains([]string{"kube-proxy", "flannel-ipv4", "flannel-ipv6"}, table.Name) {
			conn.DelTable(table)
		}
	}
	return conn.Flush()
}

func (r *round) writeNetwork(context.Context) error {
	if r.network == "" {
		return remove(networkFile)
	}
	return write(networkFile, []byte(r.network+"\n"), 0o644)
}
