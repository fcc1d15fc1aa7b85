package ingress

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"os"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// This file keeps what the proxy needs while the store is down, full or without a quorum: the routes, and the last known
// containers of other nodes. See docs/adr/0166-https.md.

// copyFile is in the directory of the proxy's group, so it goes with the proxy.
const copyFile = "routes.json"

// A savedView is the content of copyFile. Its only secrets are the hashes, which every node can read.
type savedView struct {
	Groups    map[string]rollout.Group      `json:"groups"`
	Rollouts  map[string]rollout.Rollout    `json:"rollouts"`
	Nodes     map[string]registry.Node      `json:"nodes"`
	LastKnown map[string][]service.Instance `json:"lastKnown"`
	Hashes    map[string]string             `json:"hashes,omitempty"`
}

// readCopy comes BEFORE follow. Without a usable file, the view waits for the store.
func (v *view) readCopy(file string) {
	var saved savedView
	if jsonfile.Read(file, &saved) != nil {
		return
	}
	v.keys = keys{saved.Groups, saved.Rollouts, saved.Nodes, map[string]service.Instance{}}
	v.lastKnown, v.hashes = saved.LastKnown, saved.Hashes
}

// keepCopy writes the file whenever its content changes, until ctx ends.
func (v *view) keepCopy(ctx context.Context, file string) {
	written, _ := os.ReadFile(file) // it may be missing
	for clock.Sleep(ctx, tick/2) {
		if !v.isUnsaved.Swap(false) {
			continue
		}
		text := v.encodeCopy()
		if bytes.Equal(text, written) {
			continue
		}
		if err := atomicfile.Write(file, text, 0o600); err != nil { // the node reports a disk that is full
			v.isUnsaved.Store(true)
			continue
		}
		written = text
	}
}

// encodeCopy leaves out what changes during a rollout without changing a route.
func (v *view) encodeCopy() []byte {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.remember()
	saved := savedView{map[string]rollout.Group{}, map[string]rollout.Rollout{}, v.nodes, v.lastKnown, v.hashes}
	for _, r := range v.revisions() {
		if len(r.Routes) == 0 && r.group != project.ProxyGroup {
			continue
		}
		state := v.rollouts[r.group]
		saved.Rollouts[r.group] = rollout.Rollout{Phase: state.Phase, Target: state.Target, Stable: state.Stable}
		saved.Groups[r.group] = rollout.Group{Revisions: append(saved.Groups[r.group].Revisions, r.Revision)}
	}
	text, _ := json.Marshal(saved) // it was JSON before
	return text
}

// remember notes the containers that other nodes have behind each name. A name that has none now keeps its last containers,
// because a node withdraws its containers before it reboots. The caller has the mutex.
func (v *view) remember() {
	known, registered := map[string][]service.Instance{}, v.registered()
	for _, host := range v.hosts() {
		found := v.behind(host, registered)
		if len(found) == 0 {
			found = v.behind(host, v.lastKnown[host])
		}
		found = slices.DeleteFunc(found, func(i service.Instance) bool { return i.Node == v.node || isEphemeral(i.Port) })
		slices.SortFunc(found, service.Compare)
		found = slices.CompactFunc(found, func(a, b service.Instance) bool { return a.Key() == b.Key() })
		if len(found) > 0 {
			known[host] = found
		}
	}
	v.lastKnown = known
}

// isEphemeral reports whether the kernel may have chosen a port. Another container may get it next.
func isEphemeral(port uint16) bool { return port >= 32768 && port <= 60999 }

// hosts returns the names whose services are not stopped. The caller has the mutex.
func (v *view) hosts() (all []string) {
	for _, r := range v.revisions() {
		for _, route := range r.Routes {
			if !slices.Contains(r.Stopped, route.Service) {
				all = append(all, route.Name())
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// followSilence finds out whether a name lacks its containers only because their nodes cannot register them. It asks
// the store only while some name has none.
func (v *view) followSilence(ctx context.Context, store *clientv3.Client) {
	for clock.Sleep(ctx, tick) {
		silent := v.nodesInDoubt()
		if len(silent) > 0 {
			heard := heardNodes(ctx, store)
			maps.DeleteFunc(silent, func(node string, _ bool) bool { return slices.Contains(heard, node) })
		}
		v.mu.Lock()
		v.silent = silent
		v.mu.Unlock()
	}
}

// nodesInDoubt returns the nodes with a last known container of a name that has no upstream.
func (v *view) nodesInDoubt() map[string]bool {
	v.mu.Lock()
	lastKnown := v.lastKnown // it is replaced, and never changed
	v.mu.Unlock()
	nodes := map[string]bool{}
	for host, instances := range lastKnown {
		if !slices.Contains(v.upstreams(host), nowhere()) {
			continue
		}
		for _, i := range instances {
			nodes[i.Node] = true
		}
	}
	return nodes
}

// heardNodes returns the nodes that could register a container now. There are none while the store takes no writes.
func heardNodes(ctx context.Context, store *clientv3.Client) []string {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	status, err := pb.NewMaintenanceClient(store.ActiveConnection()).Status(ctx, &pb.StatusRequest{})
	if err != nil || len(status.Errors) > 0 {
		return nil
	}
	live, err := registry.Live.FetchNames(ctx, store)
	if err != nil {
		return nil
	}
	return live
}
