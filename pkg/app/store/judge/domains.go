package judge

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Proxy is what the store says about the proxy for HTTPS.
type Proxy struct {
	Revision int      // the stable revision
	Nodes    []string // none unless it is to run
	// Certificates has the certificates of the nodes that are up, by node and name.
	Certificates map[string]map[string]project.Certificate
}

// A Certificate is what one proxy has for a name.
type Certificate struct {
	Host    string    `json:"host"` // with the path, if the route has one
	Node    string    `json:"node,omitempty"`
	Valid   bool      `json:"valid"` // the proxy serves the name
	Expires time.Time `json:"expires,omitzero"`
	Problem string    `json:"problem,omitempty"`
	// Visit has the responses of the site through this proxy.
	Visit project.Visit `json:"visit,omitzero"`

	isStale bool // it is from before the proxy's last change
}

// IsPending reports whether the proxy is still asking for it.
func (c Certificate) IsPending() bool { return c.isStale || !c.Valid && c.Problem == "" }

const noCertificate = "it has no certificate yet"

func (c Certificate) place() string {
	return strings.TrimSuffix("https://"+c.Host+" on "+c.Node, " on ") + ":"
}

// String is for a certificate that is not valid, or has a problem.
func (c Certificate) String() string { return c.place() + " " + cmp.Or(c.Problem, noCertificate) }

// judgeDomains comes AFTER the services, because a stopped service needs no certificate.
func (a *Application) judgeDomains(f Facts) {
	proxies := f.Proxy.Nodes
	if len(proxies) == 0 {
		proxies = []string{""}
	}
	isFollowed := map[string]bool{} // by domain
	for _, s := range a.Services {
		for _, route := range f.Goal().Routes {
			if route.Service != s.Name || s.State == Stopped {
				continue
			}
			for _, node := range proxies {
				c := a.judgeCertificate(f, route, node)
				if c.Valid && !route.IsUnchecked {
					c.Visit = a.judgeSite(f, route, node)
				}
				a.Certificates = append(a.Certificates, c)
			}
			if !route.IsUnchecked && !isFollowed[route.Host] {
				isFollowed[route.Host] = true
				a.judgeWay(f, route.Name())
			}
		}
	}
}

// judgeCertificate takes "" for the node if none runs the proxy.
func (a *Application) judgeCertificate(f Facts, route project.Route, node string) Certificate {
	host := route.Name()
	all, isUp := f.Proxy.Certificates[node]
	stored := all[host]
	c := Certificate{Host: host, Node: node, Expires: stored.Expires, isStale: isUp && stored.Revision < f.Proxy.Revision}
	c.Valid = c.Expires.After(f.Now) && !stored.IsCutOff

	var problem finding.Finding
	place := finding.Appctl("https", "", "--node", "NODE")
	reported := Node(node, f.Nodes[node])
	at := slices.IndexFunc(reported, func(r finding.Finding) bool {
		return (r.Domain == host || r.Domain == route.Host) && r.Error() == stored.Problem
	})
	switch {
	case node == "":
		problem.Cause, problem.Remedy = "no node runs the proxy", finding.Suggest("start it with %s", place)
	case !isUp:
		problem.Cause, problem.Remedy = "the proxy is down with its node", finding.Suggest("see %s, or move it with %s", finding.Nodectl("nodes"), place)
	case at >= 0:
		problem = reported[at]
	default: // the node's status is written a moment apart from its certificates
		problem.Cause = stored.Problem
	}
	c.Problem = problem.Error()

	problem.Kind, problem.Subject = finding.Domain, finding.Subject{Node: node, Domain: host, Name: host}
	problem.Who, problem.Cause = c.place(), cmp.Or(problem.Cause, noCertificate)
	if !c.Valid {
		a.add(finding.Problem, problem)
	} else if c.Problem != "" {
		a.add(finding.Warning, problem)
	}
	return c
}

// judgeWay goes by the first proxy that has a doubt. A proxy that cannot tell raises no alarm.
func (a *Application) judgeWay(f Facts, host string) {
	for _, node := range f.Proxy.Nodes {
		switch way := f.Proxy.Certificates[node][host].Way; {
		case way.IsLost:
			a.add(finding.Problem, aboutWay(a.Name, host, way))
			return
		case way.IsUnclear:
			a.add(finding.Warning, aboutWay(a.Name, host, way))
			return
		}
	}
}

func aboutWay(application, host string, way project.Way) finding.Finding {
	f := finding.Finding{Kind: finding.Records, Subject: finding.Subject{Application: application, Domain: host, Name: host}, Who: "https://" + host + ":", Cause: way.Doubt}
	if way.IsLost {
		f.Remedy = finding.Suggest("correct its DNS record, or move the proxy with %s", finding.Appctl("https", "", "--node", "NODE"))
		f.Remedy.Next = finding.Appctl("https", "")
	}
	return f
}
