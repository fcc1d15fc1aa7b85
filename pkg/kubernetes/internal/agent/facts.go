package agent

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/manifest"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/record"
)

// Files of the node. Those in /var/lib/kubelet go with `kubeadm reset`. The first two are also kubernetes.bu's.
const (
	joinedFile = "/var/lib/kubelet/joined" // the role
	begunFile  = "/var/lib/kubernetes-join-begun"
	stateFile  = "/var/lib/kubelet/corebox.json"

	pkiDir        = "/etc/kubernetes/pki"
	manifestsDir  = "/etc/kubernetes/manifests"
	adminConfig   = "/etc/kubernetes/admin.conf"
	kubeletConfig = "/etc/kubernetes/kubelet.conf"

	tokenFile   = local.SecretsDir + "/" + record.JoinSecret
	leaseFile   = "/run/flannel/subnet.env"
	networkFile = "/etc/cni/net.d/10-corebox-flannel.conflist"
)

// state is what the agent has done on a node that has joined.
type state struct {
	Cluster    string
	Configured plan.Version
	Upgrading  bool
	Renewals   int
	// The hashes of the API server's certificate and of kvd's CAs, when the control plane last started.
	Certificate, StoreCA string
}

func changeState(edit func(*state)) error {
	s, err := jsonfile.ReadOptional[state](stateFile)
	if err != nil {
		return err
	}
	edit(&s)
	return jsonfile.Write(stateFile, s, 0o600)
}

// gather returns a round without a member if the node has nothing to do with Kubernetes yet.
func (a *agent) gather(ctx context.Context) (*round, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	node, err := local.FindRoot().State()
	if err != nil {
		return nil, err
	}
	r := &round{agent: a, facts: plan.Facts{Name: node.Node.Name, Now: time.Now()}}
	r.cluster, err = record.Read(ctx, a.store)
	if err != nil {
		return nil, err
	}
	for i, m := range r.cluster.Members {
		if m.Name != node.Node.Name || r.cluster.Spec.ID == "" {
			continue
		}
		m.Live, m.Active = true, true
		m.Report = plan.Report{Cluster: r.cluster.Spec.ID, Generation: r.cluster.Spec.Generation, MachineID: node.Node.MachineID, BootID: bootID(), Term: r.cluster.Term}
		r.self = m
		if err := r.readFiles(); err != nil {
			return nil, err
		}
		r.askKubernetes(ctx)
		r.cluster.Members[i] = r.self
		if r.self.Serving { // the verdict needs this node's own report too
			r.self.Workloads = r.cluster.Judge(r.facts.Now, r.observe(ctx))
			r.cluster.Members[i] = r.self
		}
		if leader, _ := r.cluster.Leader(); leader.Name == m.Name {
			return r, r.gatherAsLeader(ctx)
		}
	}
	return r, nil
}

func (r *round) readFiles() error {
	s, err := jsonfile.ReadOptional[state](stateFile)
	if err != nil {
		return err
	}
	spec, self := r.cluster.Spec, &r.self
	self.Joined, self.Begun = plan.Role(readText(joinedFile)), exists(begunFile)
	self.Prepared = readText(versionDir(spec.Version) + "/" + preparedName)
	r.facts.Downloaded, r.facts.HasToken = exists(versionDir(spec.Version)), exists(tokenFile)
	self.NoRoute = !hasDefaultRoute(readText("/proc/net/route"))
	self.OldBridge = exists("/sys/class/net/box0")
	if self.Joined == "" {
		return nil
	}
	r.facts.Foreign = s.Cluster != "" && s.Cluster != spec.ID
	if r.facts.Foreign {
		self.Joined = ""
		return nil
	}
	if err := repair(safetyCopy); err != nil {
		return fmt.Errorf("cannot restore the control plane's files: %w", err)
	}
	self.Lapsed = hasLapsed()
	self.Configured, self.Upgrading, self.Renewals, self.Kubelet = s.Configured, s.Upgrading, s.Renewals, currentVersion()
	if self.Joined == plan.ControlPlane {
		self.Expires, self.APIServer = expiry(), apiServerVersion()
		self.Stale = s.Certificate != certificateHash() || s.StoreCA != hashOf(local.KubernetesCAFile)
	}
	return nil
}

func (r *round) askKubernetes(ctx context.Context) {
	if r.self.Joined == "" {
		return
	}
	n, err := getNode(ctx, r.self.Name)
	switch {
	case !errors.Is(err, errNoNode):
		r.nodeGone = time.Time{}
	case r.nodeGone.IsZero():
		r.nodeGone = r.facts.Now
	default:
		r.facts.NodeMissing = r.facts.Now.Sub(r.nodeGone)
	}
	if err == nil || errors.Is(err, errNoNode) {
		current := readText(networkFile)
		if r.cluster.Spec.Has(plan.Flannel) { // otherwise a former configuration would hide that of another add-on
			r.network = manifest.NetworkFor(n.Spec.PodCIDR, readText(leaseFile), current)
		}
		r.facts.NetworkStale = r.network != current
	}
	if err == nil {
		_, labelled := n.Metadata.Labels[roleLabel]
		r.facts.Unlabelled = !labelled
		r.self.Pressure = n.pressure()
		err = n.checkReady(plan.Version{})
	}
	if err == nil {
		err = r.checkPodsReported(ctx, getAsKubelet)
	}
	r.self.Ready = err == nil
	if err != nil {
		r.self.NotReady = err.Error()
	}
	if r.self.Lapsed {
		r.self.Ready, r.self.NotReady = false, "the kubelet's certificate has expired"
	}
	r.self.Serving = r.self.Joined == plan.ControlPlane && checkServing(ctx) == nil
}

func (r *round) gatherAsLeader(ctx context.Context) error {
	if r.self.Obstacle() != "" { // without a replica it is no operator
		return nil
	}
	token, err := record.Secret(ctx, r.store, record.JoinSecret)
	if err != nil {
		return err
	}
	r.facts.TokenIssued = token.Updated
	r.facts.Requests, err = pendingRequests(ctx)
	if err != nil {
		r.log.WithError(err).Warn("cannot list the kubelets' certificate requests")
	}
	return nil
}

// expiry returns when the first of the control plane's certificates expires. kubeadm renews those in the
// kubeconfigs together with these. One that cannot be read has expired.
func expiry() (first time.Time) {
	for i, name := range []string{"apiserver.crt", "apiserver-kubelet-client.crt", "front-proxy-client.crt"} {
		block, _ := pem.Decode([]byte(readText(filepath.Join(pkiDir, name))))
		if block == nil {
			return time.Time{}
		}
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return time.Time{}
		}
		if i == 0 || certificate.NotAfter.Before(first) {
			first = certificate.NotAfter
		}
	}
	return first
}

// hasLapsed reports whether the kubelet is without a valid client certificate, as after months without power.
func hasLapsed() bool {
	pair, err := credentials(kubeletConfig)
	return err != nil || time.Now().After(pair.Leaf.NotAfter)
}

// hasDefaultRoute reads the table in which kubeadm looks for one.
func hasDefaultRoute(table string) bool {
	const device, mask = 0, 7 // columns
	for line := range strings.Lines(table) {
		route := strings.Fields(line)
		if len(route) > mask && route[mask] == "00000000" && route[device] != "*" { // a blackhole has no device
			return true
		}
	}
	return false
}

// apiServerVersion returns that of the image in the static pod, or zero.
func apiServerVersion() plan.Version {
	_, rest, _ := strings.Cut(readText(manifestsDir+"/kube-apiserver.yaml"), "/kube-apiserver:")
	tag, _, _ := strings.Cut(rest, "\n")
	v, _ := plan.ParseVersion(tag)
	return v
}

func certificateHash() string { return hashOf(pkiDir + "/apiserver.crt") }

func hashOf(path string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(readText(path)))) }

func bootID() string { return readText("/proc/sys/kernel/random/boot_id") }

// readText returns "" for a file that cannot be read.
func readText(path string) string {
	text, _ := os.ReadFile(path)
	return string(bytes.TrimSpace(text))
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// remove deletes those of some files that exist, in their order.
func remove(paths ...string) error {
	for _, path := range paths {
		err := os.Remove(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func write(path string, data []byte, mode fs.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return atomicfile.Write(path, data, mode)
}
