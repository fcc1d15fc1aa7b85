package records

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/keys"
	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// A Proxy is the state of HTTPS, as every role can read it.
type Proxy struct {
	Revision int      // the stable one
	Nodes    []string // none unless it is to run
	// Certificates has those of the nodes that are up, by node and name.
	Certificates map[string]map[string]project.Certificate
}

// ReadProxy takes the result of List. It needs no quorum.
func ReadProxy(ctx context.Context, store clientv3.KV, groups []rollout.Status) (Proxy, error) {
	p := Proxy{Certificates: map[string]map[string]project.Certificate{}}
	at := slices.IndexFunc(groups, func(s rollout.Status) bool { return s.Name == project.ProxyGroup && IsServing(s.Goal()) })
	if at < 0 {
		return p, nil
	}
	p.Revision = groups[at].Stable.Number
	for _, m := range groups[at].Members {
		if !m.Selected {
			continue
		}
		p.Nodes = append(p.Nodes, m.Node)
		if m.Down {
			continue
		}
		value, err := keys.Get(ctx, store, layout.Runs+project.ProxyReports+m.Node+"/certificates", clientv3.WithSerializable())
		if err != nil {
			return p, fmt.Errorf("cannot read the state of the proxy: %w", err)
		}
		certificates := map[string]project.Certificate{}
		_ = json.Unmarshal(value, &certificates) // it has not reported yet
		p.Certificates[m.Node] = certificates
	}
	return p, nil
}

// IsServing reports whether a revision of the proxy's group runs the proxy.
func IsServing(proxy rollout.Revision) bool { return proxy.Digest != "" && len(proxy.Stopped) == 0 }
