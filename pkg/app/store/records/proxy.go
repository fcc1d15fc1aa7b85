package records

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Proxy is the state of HTTPS, as every role can read it.
type Proxy struct {
	Revision int      // the stable revision
	Nodes    []string // none unless it is to run
	// Certificates has the certificates of the nodes that are up, by node and name.
	Certificates map[string]map[string]project.Certificate
}

// ReadProxy takes the result of List. It needs no quorum.
func ReadProxy(ctx context.Context, store clientv3.KV, groups []rollout.Status) (Proxy, error) {
	p := Proxy{Certificates: map[string]map[string]project.Certificate{}}
	at := slices.IndexFunc(groups, func(s rollout.Status) bool { return s.Name == project.ProxyGroup && IsServing(s.Goal()) })
	if at < 0 {
		return p, nil
	}
	reports, err := ReadProxyReports(ctx, store)
	if err != nil {
		return p, err
	}
	p.Revision = groups[at].Stable.Number
	for _, m := range groups[at].Members {
		if !m.Selected {
			continue
		}
		p.Nodes = append(p.Nodes, m.Node)
		if !m.Down {
			p.Certificates[m.Node] = reports[m.Node] // nil until it has reported
		}
	}
	return p, nil
}

const proxyReports keyspace.Map[map[string]project.Certificate] = layout.Runs + project.ProxyReports

// ProxyReport has the certificates of one node's proxy, by name.
func ProxyReport(node string) keyspace.Key[map[string]project.Certificate] {
	return proxyReports.At(node + "/certificates")
}

// ReadProxyReports returns the last report of each node that has run the proxy, by node and name. It needs no quorum.
func ReadProxyReports(ctx context.Context, store clientv3.KV) (map[string]map[string]project.Certificate, error) {
	all, err := proxyReports.FetchValues(ctx, store, keyspace.Stale())
	if err != nil {
		return nil, fmt.Errorf("cannot read the state of the proxy: %w", err)
	}
	reports := map[string]map[string]project.Certificate{}
	for name, report := range all {
		if node, isReport := strings.CutSuffix(name, "/certificates"); isReport {
			reports[node] = report
		}
	}
	inheritAnswers(reports)
	return reports, nil
}

// inherited begins the name of a report that stands for a lost proxy. No node has such a name.
const inherited = "_lost."

// PutInheritedSites records that an application's sites are not new, although no proxy of this cluster may have seen them answer.
func PutInheritedSites(ctx context.Context, store clientv3.KV, application string, routes []project.Route) error {
	report := map[string]project.Certificate{}
	for _, route := range routes {
		report[route.Name()] = project.Certificate{Visit: project.Visit{HasAnswered: true}}
	}
	if err := ProxyReport(inherited+application).Set(ctx, store, report); err != nil {
		return fmt.Errorf("cannot record its sites: %w", err)
	}
	return nil
}

// inheritAnswers merges the reports of PutInheritedSites into those of the nodes.
func inheritAnswers(reports map[string]map[string]project.Certificate) {
	known := map[string]project.Certificate{}
	for name, report := range reports {
		if strings.HasPrefix(name, inherited) {
			maps.Copy(known, report)
			delete(reports, name)
		}
	}
	for _, report := range reports {
		for site, c := range report {
			c.Visit.HasAnswered = c.Visit.HasAnswered || known[site].Visit.HasAnswered
			report[site] = c
		}
	}
}

// IsServing reports whether a revision of the proxy's group runs the proxy.
func IsServing(proxy rollout.Revision) bool { return proxy.Digest != "" && len(proxy.Stopped) == 0 }
