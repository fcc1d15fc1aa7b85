package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
)

// A getter returns the API's response to a GET of a path.
type getter func(ctx context.Context, path string) ([]byte, error)

// observe asks this node's API server, over one connection. A handshake for each object is too much for a slow node.
func (r *round) observe(ctx context.Context) plan.Observed {
	api, err := connect(adminConfig, localAPI)
	if err != nil {
		return plan.Observed{DNSErr: err}
	}
	defer api.close()
	seen := observeWorkloads(ctx, r.cluster.Spec, api.get)
	r.crashes.Note(r.facts.Now, seen)
	return seen
}

// observeWorkloads reads the state of DNS and of the add-ons.
func observeWorkloads(ctx context.Context, spec plan.Spec, get getter) plan.Observed {
	// An API server that hangs must leave the rest of the round its time.
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	seen := plan.Observed{Workloads: spec.Workloads()}
	_, seen.DNSErr = get(ctx, "/api/v1/namespaces/kube-system/services/kube-dns")
	switch {
	case errors.Is(seen.DNSErr, errNotFound):
		seen.DNSDeleted, seen.DNSErr = true, nil
	case seen.DNSErr == nil:
		seen.DNS, seen.DNSErr = hasDNS(ctx, get)
	}
	for i := range seen.Workloads {
		w := &seen.Workloads[i]
		w.Err = observeWorkload(ctx, get, w)
	}
	return seen
}

func hasDNS(ctx context.Context, get getter) (bool, error) {
	const path = "/apis/discovery.k8s.io/v1/namespaces/kube-system/endpointslices?labelSelector=kubernetes.io/service-name=kube-dns"
	var list struct {
		Items []struct {
			Endpoints []struct{ Conditions struct{ Ready *bool } }
		}
	}
	if err := getJSON(ctx, get, path, &list); err != nil {
		return false, err
	}
	for _, slice := range list.Items {
		for _, endpoint := range slice.Endpoints {
			ready := endpoint.Conditions.Ready
			if ready == nil || *ready { // the API says to take nil for true
				return true, nil
			}
		}
	}
	return false, nil
}

func observeWorkload(ctx context.Context, get getter, w *plan.Workload) error {
	text, err := get(ctx, fmt.Sprintf("/apis/apps/v1/namespaces/%s/%s/%s", w.Namespace, w.Resource, w.Name))
	for _, part := range w.Parts {
		if err == nil {
			_, err = get(ctx, part)
		}
	}
	if errors.Is(err, errNotFound) {
		w.Deleted = true
		return nil
	}
	if err != nil {
		return err
	}
	var object struct {
		Metadata struct{ Generation int }
		Status   struct{ ObservedGeneration, DesiredNumberScheduled int }
	}
	if err := json.Unmarshal(text, &object); err != nil {
		return err
	}
	w.Changed = object.Status.ObservedGeneration < object.Metadata.Generation
	w.Nodes = object.Status.DesiredNumberScheduled

	var list struct{ Items []podObject }
	if err := getJSON(ctx, get, fmt.Sprintf("/api/v1/namespaces/%s/pods?labelSelector=k8s-app=%s", w.Namespace, w.App), &list); err != nil {
		return err
	}
	w.Pods = append(w.Pods, lists.Map(lists.Filter(list.Items, podObject.counts), podObject.summary)...)
	someAreReady := slices.ContainsFunc(w.Pods, func(p plan.Pod) bool { return p.Ready })
	if w.Serves != "" && someAreReady {
		w.Unserved = checkItems(ctx, get, w.Serves)
	}
	return nil
}

// checkItems fails unless a list has some.
func checkItems(ctx context.Context, get getter, path string) error {
	var list struct{ Items []struct{} }
	if err := getJSON(ctx, get, path, &list); err != nil {
		return err
	}
	if len(list.Items) == 0 {
		return fmt.Errorf("%s is empty", path)
	}
	return nil
}

// checkPodsReported fails while the API calls a pod of DNS or of an add-on ready whose containers do not
// run on this node. After a power cut, the kubelet reports its Node as Ready independently of its pods,
// which keep their former status until it has synced each. Times of start would tell that too, but
// would go on failing after the clock has been stepped.
func (r *round) checkPodsReported(ctx context.Context, get getter) error {
	if r.podsReported {
		return nil
	}
	apps := lists.Map(r.cluster.Spec.Workloads(), func(w plan.Workload) string { return w.App })
	// A kubelet may list only the pods of its own node.
	query := url.Values{"fieldSelector": {"spec.nodeName=" + r.self.Name}, "labelSelector": {"k8s-app in (" + strings.Join(apps, ",") + ")"}}
	var list struct{ Items []podObject }
	if err := getJSON(ctx, get, "/api/v1/pods?"+query.Encode(), &list); err != nil {
		return err
	}
	listed, err := execute(ctx, nil, "box", "ps", "--quiet", "--no-trunc") // AFTER the API, so that it has the newest
	if err != nil {
		return err
	}
	running := strings.Fields(listed)
	for _, pod := range list.Items {
		if pod.counts() && pod.summary().Ready && !pod.runsAmong(running) {
			return fmt.Errorf("the kubelet has not reported on the pod %s yet", pod.Metadata.Name)
		}
	}
	r.podsReported = true
	return nil
}

type podObject struct {
	Metadata struct{ Name, DeletionTimestamp string }
	Spec     struct{ NodeName string }
	Status   struct {
		Phase             string
		Conditions        []struct{ Type, Status string }
		ContainerStatuses []struct {
			ContainerID string // RUNTIME://ID
			State       struct{ Waiting, Terminated struct{ Reason string } }
			LastState   struct {
				Terminated struct{ StartedAt, FinishedAt time.Time }
			}
		}
	}
}

// counts is false for a pod that is terminating, and for the finished ones that evictions and shutdowns leave behind.
func (p podObject) counts() bool {
	finished := p.Status.Phase == "Failed" || p.Status.Phase == "Succeeded"
	return !finished && p.Metadata.DeletionTimestamp == ""
}

// runsAmong reports whether all its containers have one of some IDs.
func (p podObject) runsAmong(ids []string) bool {
	for _, container := range p.Status.ContainerStatuses {
		_, id, _ := strings.Cut(container.ContainerID, "://")
		if !slices.Contains(ids, id) {
			return false
		}
	}
	return true
}

func (p podObject) summary() plan.Pod {
	pod := plan.Pod{Name: p.Metadata.Name, Node: p.Spec.NodeName}
	for _, condition := range p.Status.Conditions {
		if condition.Type == "Ready" {
			pod.Ready = condition.Status == "True"
		}
	}
	for _, container := range p.Status.ContainerStatuses {
		pod.Reason = cmp.Or(pod.Reason, container.State.Waiting.Reason, container.State.Terminated.Reason)
		last := container.LastState.Terminated
		wasShort := last.FinishedAt.Sub(last.StartedAt) < plan.CrashWindow
		if wasShort && last.FinishedAt.After(pod.Crashed) {
			pod.Crashed = last.FinishedAt
		}
	}
	return pod
}
