package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Workload is a Deployment or a DaemonSet that the cluster needs, with what the API says of it.
type Workload struct {
	Name      string // of the object, and in messages
	Namespace string
	Resource  string // deployments or daemonsets
	App       string // its pods' label k8s-app
	// Optional is for what the operator may delete or turn off, for something of another name.
	Optional bool
	// Parts are the API's paths of other objects, without which it counts as deleted.
	Parts []string
	// Serves is the API's path of a list that its pods provide, if there is one.
	Serves string

	Err      error // it could not be read
	Deleted  bool
	Changed  bool // its controller has not seen the last change yet
	Nodes    int  // on how many a DaemonSet should run
	Pods     []Pod
	Unserved error // why the API has no items of Serves
}

// A Pod is one of a Workload's that is neither terminating nor finished.
type Pod struct {
	Name   string
	Node   string // "" until it is scheduled
	Ready  bool
	Reason string // why it is not ready, such as ImagePullBackOff
	// Crashed is when a container last exited soon after its start.
	Crashed time.Time
	// Looping says that it had crashed shortly before, too. Such a pod is ready for a moment each time.
	Looping bool
}

// CrashWindow is how long a container must run before it no longer counts as crash-looping.
const CrashWindow = time.Minute

// Crashes are the last two that a node has seen of each pod, by name. A pod's count of restarts cannot tell
// a loop: it includes reboots, after which an add-on may crash once because kube-proxy has not started.
type Crashes map[string]struct{ last, former time.Time }

// Note remembers the crashes of the observed pods, and sets their Looping.
func (c Crashes) Note(now time.Time, seen Observed) {
	const memory = 10 * time.Minute // the kubelet restarts a container within five
	maps.DeleteFunc(c, func(_ string, known struct{ last, former time.Time }) bool { return now.Sub(known.last) > memory })
	for _, w := range seen.Workloads {
		for i, pod := range w.Pods {
			known := c[pod.Name]
			if pod.Crashed.After(known.last) {
				known.last, known.former = pod.Crashed, known.last
				c[pod.Name] = known
			}
			w.Pods[i].Looping = !known.former.IsZero()
		}
	}
}

// Observed is what the API says of all that the cluster needs.
type Observed struct {
	Workloads []Workload
	// DNS is whether the Service kube-dns has a ready endpoint, whichever program that is.
	DNS        bool
	DNSDeleted bool // there is no such Service
	DNSErr     error
}

// Err returns why something could not be read.
func (o Observed) Err() error {
	err := o.DNSErr
	for _, w := range o.Workloads {
		err = cmp.Or(err, w.Err)
	}
	return err
}

// A Verdict is a control-plane node's view of DNS and the add-ons.
type Verdict struct {
	Applied  string   `json:"applied"` // Progress.Applied BEFORE the API was read
	Missing  []Addon  `json:"missing,omitempty"`
	Problems []string `json:"problems,omitempty"`
	// Boots has the BootID of each member that was Ready BEFORE the API was read. What the API said of
	// the pods of any other may have been from its former boot.
	Boots []string `json:"boots,omitempty"`
}

// Workloads returns those that a spec needs, without any observation.
func (s Spec) Workloads() []Workload {
	needed := []Workload{
		{Name: string(CoreDNS), Namespace: "kube-system", Resource: "deployments", App: "kube-dns", Optional: true},
		{Name: string(KubeProxy), Namespace: "kube-system", Resource: "daemonsets", App: "kube-proxy", Optional: !s.Has(Flannel)},
	}
	for _, addon := range s.Addons {
		w := Workload{Name: string(addon), Namespace: "kube-system", Resource: "deployments", App: string(addon)}
		switch addon {
		case Flannel:
			w.Resource = "daemonsets"
		case LocalPath:
			w.Namespace, w.Parts = "corebox-local-path", []string{"/apis/storage.k8s.io/v1/storageclasses/local-path"}
		case MetricsServer:
			w.Parts = []string{"/api/v1/namespaces/kube-system/services/metrics-server", "/apis/apiregistration.k8s.io/v1/apiservices/v1beta1.metrics.k8s.io"}
			w.Serves = "/apis/metrics.k8s.io/v1beta1/nodes"
		}
		needed = append(needed, w)
	}
	return needed
}

const notInstalled = "it is not installed; 'nodectl kubernetes enable' installs it"

// Judge says what keeps pods from using DNS and the add-ons.
func (c Cluster) Judge(now time.Time, seen Observed) *Verdict {
	v := &Verdict{Applied: c.Progress.Applied}
	for _, m := range c.Members {
		if m.Active && m.Ready {
			v.Boots = append(v.Boots, m.BootID)
		}
	}
	coreDNSDeleted := slices.ContainsFunc(seen.Workloads, func(w Workload) bool { return Addon(w.Name) == CoreDNS && w.Deleted })
	unreplaced := coreDNSDeleted && !seen.DNS
	switch {
	case seen.DNSErr != nil:
		v.Problems = append(v.Problems, "cannot read the endpoints of DNS: "+seen.DNSErr.Error())
	case seen.DNSDeleted || unreplaced:
		v.Missing = append(v.Missing, CoreDNS)
		v.Problems = append(v.Problems, "DNS: "+notInstalled)
	case !seen.DNS:
		v.Problems = append(v.Problems, "DNS: the Service kube-dns has no ready endpoint")
	}
	for _, w := range seen.Workloads {
		if w.Deleted && !w.Optional {
			v.Missing = append(v.Missing, Addon(w.Name))
		}
		if problem := c.judgeWorkload(now, w); problem != "" {
			v.Problems = append(v.Problems, w.Name+": "+problem)
		}
	}
	return v
}

func (c Cluster) judgeWorkload(now time.Time, w Workload) string {
	isOff := w.Nodes == 0 && len(w.Pods) == 0
	switch {
	case w.Err != nil:
		return "cannot read its state: " + w.Err.Error()
	case w.Deleted && w.Optional:
		return ""
	case w.Deleted:
		return notInstalled
	case w.Changed:
		return "it is being rolled out"
	case isOff && w.Optional:
		return ""
	}
	ready := 0
	for _, pod := range w.Pods {
		node, isMember := c.Member(pod.Node)
		// Such a node reports its own trouble, and must not hold up the operator's commands.
		nodeIsOut := isMember && !node.Live || c.leaves(pod.Node)
		switch {
		case nodeIsOut:
		case pod.Node == "":
			return "a pod is not scheduled"
		case !pod.Ready:
			return fmt.Sprintf("its pod on %s is not ready (%s)", pod.Node, cmp.Or(pod.Reason, "starting"))
		case pod.Looping && now.Sub(pod.Crashed).Abs() < CrashWindow:
			return fmt.Sprintf("its pod on %s keeps crashing", pod.Node)
		default:
			ready++
		}
	}
	if ready == 0 {
		return "no pod is ready"
	}
	readyNodes := lists.Count(c.staying().Members, func(m Member) bool { return m.Live && m.Active && m.Ready })
	wanted := min(w.Nodes, readyNodes)
	if ready < wanted {
		return fmt.Sprintf("it runs on %d of %d nodes", ready, wanted)
	}
	if w.Unserved != nil {
		return "it does not serve: " + w.Unserved.Error()
	}
	return ""
}

// NeedsRestore reports whether the leader, AFTER the operator's last command, has missed an add-on that was installed.
func (c Cluster) NeedsRestore() bool {
	leader, _ := c.Leader()
	if leader.Workloads == nil || leader.Generation != c.Spec.Generation {
		return false
	}
	return leader.Workloads.Applied == c.Spec.Release() && len(leader.Workloads.Missing) > 0
}

// MissingAddons returns those that the cluster needs, and the leader cannot find.
func (c Cluster) MissingAddons() []Addon {
	leader, _ := c.Leader()
	if leader.Workloads == nil {
		return nil
	}
	return leader.Workloads.Missing
}
