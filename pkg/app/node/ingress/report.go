package ingress

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file keeps the proxy's report in the store: a certificate and a visit for each name.

// followSites hands the sites to the visitor. The first time it also reads the reports of all proxies, so that neither a
// restart nor a move of the proxy forgets that a site has answered, or that it fails.
func (p *proxy) followSites(ctx context.Context, sites []site) {
	if p.earlier == nil {
		ctx, cancel := context.WithTimeout(ctx, retryInterval)
		defer cancel()
		reports, err := records.ReadProxyReports(ctx, p.Store)
		if err != nil { // the node reports a store that is away
			return
		}
		p.earlier = visitsIn(reports, p.Node)
		p.warned = reports[p.Node]
	}
	routes := lists.FlatMap(sites, site.routes)
	p.Visitor.follow(routes, p.earlier)
	maps.DeleteFunc(p.earlier, func(host string, _ project.Visit) bool {
		return !slices.ContainsFunc(routes, func(s site) bool { return s.Name() == host })
	})
}

// visitsIn returns the visits of one node, with what the others know of earlier answers.
func visitsIn(reports map[string]map[string]project.Certificate, node string) map[string]project.Visit {
	visits := map[string]project.Visit{}
	for _, report := range reports {
		for host, c := range report {
			v := reports[node][host].Visit
			v.HasAnswered = visits[host].HasAnswered || c.Visit.HasAnswered
			visits[host] = v
		}
	}
	return visits
}

// store writes the report if it has changed. It waits for the first check of the certificates, and for the earlier visits.
func (p *proxy) store(ctx context.Context) {
	now := time.Now()
	visits := p.Visitor.visits(now)
	if p.warned == nil || p.earlier == nil || now.Before(p.storeAt) {
		return
	}
	report := maps.Clone(p.warned)
	for host, c := range report {
		c.Visit = visits[host]
		report[host] = c
	}
	put := records.ProxyReport(p.Node).Put(report)
	if bytes.Equal(put.ValueBytes(), p.stored) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, retryInterval)
	defer cancel()
	if err := keyspace.Commit(ctx, p.Store, nil, put); err != nil {
		p.storeAt = time.Now().Add(retryInterval) // the node reports a store that is away
		return
	}
	p.stored = put.ValueBytes()
}
