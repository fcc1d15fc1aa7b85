package appstatus

import (
	"cmp"
	"strings"
	"time"
)

// A Certificate is what one proxy has for a name.
type Certificate struct {
	Host    string    `json:"host"`
	Node    string    `json:"node,omitempty"`
	Valid   bool      `json:"valid"` // the proxy serves the name
	Expires time.Time `json:"expires,omitzero"`
	Problem string    `json:"problem,omitempty"`

	isStale bool // it is from before the proxy's last change
}

// IsPending reports whether the proxy is still asking for it.
func (c Certificate) IsPending() bool { return c.isStale || !c.Valid && c.Problem == "" }

// String is for one that is not valid, or has a problem.
func (c Certificate) String() string {
	return strings.TrimSuffix("https://"+c.Host+" on "+c.Node, " on ") + ": " + cmp.Or(c.Problem, "it has no certificate yet")
}

// addRoutes comes after the services.
func (a *Application) addRoutes(f facts) {
	for i, s := range a.Services {
		var urls []string
		for _, route := range f.Goal().Routes {
			if route.Service != s.Name {
				continue
			}
			urls = append(urls, "https://"+route.Host)
			if s.State != stopped {
				a.Certificates = append(a.Certificates, f.certificates(route.Host)...)
			}
		}
		a.Services[i].URLs = append(urls, s.URLs...)
	}
	for _, c := range a.Certificates {
		if !c.Valid {
			a.problemf("%s", c)
		} else if c.Problem != "" {
			a.notef("%s", c)
		}
	}
}

func (f facts) certificates(host string) (all []Certificate) {
	if len(f.proxy.Nodes) == 0 {
		return []Certificate{{Host: host, Problem: "no node runs the proxy; start it with 'appctl https --node NODE'"}}
	}
	for _, node := range f.proxy.Nodes {
		reported, isUp := f.proxy.Certificates[node]
		c := Certificate{Host: host, Node: node, Expires: reported[host].Expires, Problem: reported[host].Problem}
		c.Valid = c.Expires.After(f.now) && !reported[host].IsCutOff
		c.isStale = isUp && reported[host].Revision < f.proxy.Revision
		if !isUp {
			c.Problem = "the proxy is down with its node; see 'nodectl nodes', or move it with 'appctl https --node NODE'"
		}
		all = append(all, c)
	}
	return all
}
