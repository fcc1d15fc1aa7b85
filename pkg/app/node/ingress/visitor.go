package ingress

import (
	"context"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/box/httpprobe"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const (
	caddyAddress = "127.0.0.1:443"
	// revisitInterval takes the place of checkInterval while a site gives no answer.
	revisitInterval = 10 * time.Second
	// lasting is how long a site has to give no answer before that is a problem of the cluster.
	lasting = 30 * time.Second
)

// A Visitor requests each site through the node's proxy: once a minute, and whenever a command asks for that. It only
// reports, so it restarts nothing and takes no container out of the proxy. Its zero value is ready to use.
type Visitor struct {
	mu    sync.Mutex
	sites map[string]*visited // by name

	// request is httpprobe.Visit, except in tests.
	request func(context.Context, project.Route) (project.Status, error)
}

// visited is what a Visitor knows of one site.
type visited struct {
	site
	project.Visit
	due          time.Time
	failingSince time.Time
	isUnserved   bool          // the last request has not reached the proxy
	pending      chan struct{} // closed when the request that is under way has ended; nil if there is none
}

// isWanted reports whether the site is to be requested. A deployer can write any path.
func (s site) isWanted() bool {
	return !s.isStopped && !s.IsUnchecked && (s.Path == "" || project.CheckPath(s.Path) == nil)
}

// follow takes the sites of the proxy, or none when it has stopped. earlier has what is known of the sites that are new to it.
func (v *Visitor) follow(sites []site, earlier map[string]project.Visit) {
	v.mu.Lock()
	defer v.mu.Unlock()
	all := map[string]*visited{}
	for _, s := range sites {
		known := v.sites[s.Name()]
		switch {
		case known == nil:
			known = &visited{Visit: earlier[s.Name()]}
		case known.group != s.group:
			known = &visited{}
		case !known.Equal(s.Route) || known.isStopped != s.isStopped || known.hash != s.hash: // a request that is under way then goes nowhere
			known = &visited{Visit: known.Visit, failingSince: known.failingSince}
		}
		known.site = s
		if !s.isWanted() {
			known.Visit, known.failingSince = project.Visit{HasAnswered: known.HasAnswered}, time.Time{}
		}
		all[s.Name()] = known
	}
	v.sites = all
}

// visits returns what is known of each site, and begins the requests that are due.
func (v *Visitor) visits(now time.Time) map[string]project.Visit {
	v.mu.Lock()
	defer v.mu.Unlock()
	all := map[string]project.Visit{}
	for host, s := range v.sites {
		if s.isWanted() && !now.Before(s.due) {
			v.begin(s, now)
		}
		all[host] = s.Visit
	}
	return all
}

// Visit requests the sites of a group now, and waits for their responses until ctx ends.
func (v *Visitor) Visit(ctx context.Context, group string) (all []project.FreshVisit) {
	requests := map[*visited]<-chan struct{}{}
	v.mu.Lock()
	for _, s := range v.sites {
		if s.group == group && s.isWanted() {
			v.begin(s, time.Now())
			requests[s] = s.pending
		}
	}
	v.mu.Unlock()
	for s, ended := range requests {
		select {
		case <-ended:
		case <-ctx.Done():
		}
		v.mu.Lock()
		fresh := project.FreshVisit{Host: s.Name(), Visit: s.Visit, IsOverdue: s.pending == ended}
		if s.isUnserved && !fresh.IsOverdue { // the proxy's report may take a minute to say so
			fresh.IsChecked, fresh.Status = true, project.NoResponse
		}
		v.mu.Unlock()
		all = append(all, fresh)
	}
	return all
}

// begin sends a request, unless a request is under way. The request outlives whoever has asked for it, by httpprobe.Patient
// at most, because a site that hangs has to be seen to fail. The caller has the mutex.
func (v *Visitor) begin(s *visited, now time.Time) {
	if s.pending != nil {
		return
	}
	request, route, pass := v.request, s.Route, s.pass
	if request == nil {
		request = func(ctx context.Context, r project.Route) (project.Status, error) {
			return httpprobe.Visit(ctx, caddyAddress, r, pass)
		}
	}
	s.pending = make(chan struct{})
	go func() {
		status, err := request(context.Background(), route)
		v.mu.Lock()
		defer v.mu.Unlock()
		s.due, s.isUnserved = now.Add(revisitInterval), err != nil
		if err == nil { // otherwise the proxy or the certificate is missing, which says nothing about the site
			s.note(status, now)
		}
		close(s.pending)
		s.pending = nil
	}()
}

// note takes the status of a request, and the time at which that began.
func (s *visited) note(status project.Status, began time.Time) {
	s.IsChecked, s.Status = true, status
	if status.IsAnswer() {
		s.HasAnswered, s.IsLasting = true, false
		s.failingSince, s.due = time.Time{}, began.Add(checkInterval)
		return
	}
	if s.failingSince.IsZero() {
		s.failingSince = began
	}
	s.IsLasting = s.IsLasting || began.Sub(s.failingSince) >= lasting
}
