// Package plan decides what each node of a Kubernetes cluster does next, and which changes an
// operator may ask for. It has no I/O and no clock: package agent gathers the facts and runs the steps.
package plan

import (
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// Label is the key of the node label whose value is a Role. The group of these nodes has the same name.
const Label = "kubernetes"

// A Role is what a node does in Kubernetes.
type Role string

// The roles.
const (
	ControlPlane Role = "control-plane"
	Worker       Role = "worker"
)

// An Addon is one of the add-ons that corebox can install.
type Addon string

// The add-ons.
const (
	Flannel       Addon = "flannel"
	LocalPath     Addon = "local-path"
	MetricsServer Addon = "metrics-server"
)

// The add-ons that kubeadm installs. No spec names them.
const (
	CoreDNS   Addon = "coredns"
	KubeProxy Addon = "kube-proxy"
)

// AllAddons returns the add-ons, sorted.
func AllAddons() []Addon { return []Addon{Flannel, LocalPath, MetricsServer} }

// A Spec is what the operator has asked for.
type Spec struct {
	ID         string `json:"id"`         // tells this cluster from one that was disabled before
	Generation int    `json:"generation"` // counts the operator's commands

	Version  Version           `json:"version"`
	Programs map[string]string `json:"programs"`           // SHA-256 by ARCHITECTURE/NAME
	Mirror   string            `json:"mirror,omitempty"`   // of the programs
	Registry string            `json:"registry,omitempty"` // of the images

	PodNetwork     netip.Prefix `json:"podNetwork,omitzero"`
	ServiceNetwork netip.Prefix `json:"serviceNetwork,omitzero"`
	Addons         []Addon      `json:"addons"`

	// Adopted says that a config kubernetes.bu has made the cluster, and not the agent.
	Adopted   bool     `json:"adopted,omitempty"`
	Renewals  int      `json:"renewals,omitempty"`  // how often the operator has asked for new certificates
	Restores  int      `json:"restores,omitempty"`  // and for deleted add-ons to be installed again
	Leaving   []string `json:"leaving,omitempty"`   // nodes
	Undrained []string `json:"undrained,omitempty"` // those of them that do not wait for their pods
	Disabled  bool     `json:"disabled,omitempty"`
}

// Release names the set of images and add-ons that the spec needs.
func (s Spec) Release() string { return fmt.Sprint(s.Version, s.Addons, s.Bundled()) }

// ImageArchive is the name, among a spec's Programs, of the file in which a bundle has all images.
const ImageArchive = "images.tar"

// Bundled reports whether the images come from the mirror, and not from a registry.
func (s Spec) Bundled() bool {
	return s.Registry == "" && s.Programs["amd64/"+ImageArchive]+s.Programs["arm64/"+ImageArchive] != ""
}

// Source returns the repository that an image comes from. A registry of the operator's has each
// under the last part of its name, as kubeadm's imageRepository does.
func (s Spec) Source(image string) (repository, tag string) {
	at := strings.LastIndexByte(image, ':')
	repository, tag = image[:max(at, 0)], image[at+1:]
	if s.Registry != "" {
		repository = s.Registry + "/" + path.Base(repository)
	}
	return repository, tag
}

// Has reports whether an add-on is wanted.
func (s Spec) Has(a Addon) bool { return slices.Contains(s.Addons, a) }

// Progress is what control-plane nodes have done for the whole cluster.
type Progress struct {
	Labelling bool              `json:"labelling,omitempty"` // an operator's command has begun to label all nodes
	Spread    bool              `json:"spread,omitempty"`    // CoreDNS has been moved off the first node
	Uploaded  Version           `json:"uploaded,omitzero"`   // in the ConfigMap kubeadm-config, unless the cluster is as it was adopted
	Created   bool              `json:"created,omitempty"`   // `kubeadm init` has succeeded once
	Pinned    string            `json:"pinned,omitempty"`    // the Release that Images is for
	Images    map[string]string `json:"images,omitempty"`    // digests by name, which are empty in a bundle
	Applied   string            `json:"applied,omitempty"`   // the Release whose add-ons are installed
	Addons    []Addon           `json:"addons,omitempty"`    // those that may be installed
	Restores  int               `json:"restores,omitempty"`  // Spec.Restores when they were last installed
	Registry  *string           `json:"registry,omitempty"`  // the last one that was accepted; nil until the operator changes it
}

// A Report is what a node says about itself. It stays in the store while the node is down.
type Report struct {
	Cluster    string `json:"cluster"` // Spec.ID
	Generation int    `json:"generation"`
	MachineID  string `json:"machineID"`
	BootID     string `json:"bootID"`
	Term       uint64 `json:"term,omitempty"` // Cluster.Term when it was made, or 0

	Prepared   string  `json:"prepared,omitempty"` // the Release whose images it has
	Joined     Role    `json:"joined,omitempty"`
	Begun      bool    `json:"begun,omitempty"`     // a join was interrupted, or is under way
	Configured Version `json:"configured,omitzero"` // by a run of kubeadm that has succeeded
	APIServer  Version `json:"apiServer,omitzero"`  // it is ahead of Configured during an upgrade
	Kubelet    Version `json:"kubelet,omitzero"`
	Upgrading  bool    `json:"upgrading,omitempty"` // it may be cordoned for its kubelet's upgrade

	Ready    bool   `json:"ready,omitempty"`
	NotReady string `json:"notReady,omitempty"` // why
	Pressure string `json:"pressure,omitempty"` // conditions such as DiskPressure, under which a Ready node evicts pods
	Serving  bool   `json:"serving,omitempty"`  // its API server is ready

	NoRoute   bool `json:"noRoute,omitempty"`   // it has no default route for IPv4
	OldBridge bool `json:"oldBridge,omitempty"` // boxd's is box0, which no add-on knows

	Workloads *Verdict `json:"workloads,omitempty"` // nil unless it serves

	Renewals int       `json:"renewals,omitempty"`
	Expires  time.Time `json:"expires,omitzero"` // its control plane's first certificate to do so
	Lapsed   bool      `json:"lapsed,omitempty"` // its kubelet has no valid client certificate
	Stale    bool      `json:"stale,omitempty"`  // its control plane runs with former certificates

	Step    Step     `json:"step,omitempty"`    // under way
	Waiting string   `json:"waiting,omitempty"` // for what
	Failure *Failure `json:"failure,omitempty"`
}

// A Failure is a step whose last attempt has failed.
type Failure struct {
	Step     Step   `json:"step"`
	Error    string `json:"error"`
	Attempts int    `json:"attempts"`
}

func (f Failure) String() string { return fmt.Sprintf("cannot %s: %s", f.Step, f.Error) }

// A Member is a node with the label.
type Member struct {
	Name    string
	Address netip.Addr
	Role    Role
	Granted bool // an operator has set the label
	Replica bool
	Live    bool // its noded runs
	Active  bool // its agent runs, and has reported since the boot
	Report       // zero until this host has reported to this cluster
}

// A Cluster is all that the store says.
type Cluster struct {
	Spec     Spec
	Progress Progress
	Members  []Member // sorted by name
	Departed []string // have a report, but are no nodes of the corebox cluster any more
	Strays   []string // have lost their label without a reset
	Others   []Member // the names and addresses of the nodes without the label
	Term     uint64   // of the store's leader; every election and every restart of the store changes it
}

// Member returns the member with a name.
func (c Cluster) Member(name string) (Member, bool) {
	return c.first(func(m Member) bool { return m.Name == name })
}

func (c Cluster) first(matches func(Member) bool) (Member, bool) {
	return lists.Find(c.Members, matches)
}

// staying returns the cluster without the members that leave.
func (c Cluster) staying() Cluster {
	c.Members = slices.DeleteFunc(slices.Clone(c.Members), func(m Member) bool { return c.leaves(m.Name) })
	return c
}

func (c Cluster) leaves(name string) bool { return slices.Contains(c.Spec.Leaving, name) }

// Leader returns the control-plane node that looks after tokens, add-ons and kubelets' certificates.
// Two nodes may take themselves for it, since all of that can be repeated.
func (c Cluster) Leader() (Member, bool) { return c.staying().first(Member.serves) }

func (m Member) serves() bool { return m.Active && m.Serving && m.Joined == ControlPlane }

// Obstacle says why a member cannot have its role, or returns "".
func (m Member) Obstacle() string {
	switch {
	case m.Role != ControlPlane && m.Role != Worker:
		return fmt.Sprintf("its label %s must be %s or %s, not %q", Label, ControlPlane, Worker, m.Role)
	case !m.Granted:
		return fmt.Sprintf("it chose its own label; grant it with 'nodectl label %s %s=%s'", m.Name, Label, m.Role)
	case m.Joined != "" && m.Joined != m.Role:
		return fmt.Sprintf("it joined as %s; to change its role, run 'nodectl kubernetes remove %s' first", m.Joined, m.Name)
	case m.Role == ControlPlane && !m.Replica:
		return fmt.Sprintf("a control-plane node needs a replica; run 'nodectl promote %s'", m.Name)
	}
	return ""
}
