package authority

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestWhoNeedsThePortsOfANode(t *testing.T) {
	now := time.Now()
	soon, later, past := now.Add(time.Minute), now.Add(time.Hour), now.Add(-time.Second)
	for name, c := range map[string]struct {
		callers
		certain, doubtful bool
		until             time.Time
	}{
		"nobody":                      {callers: callers{nodes: []registry.Node{{Name: "self"}}}},
		"another node":                {callers: callers{nodes: []registry.Node{{Name: "self"}, {Name: "other"}}}, certain: true},
		"an installation":             {callers: callers{expected: 1}, certain: true},
		"tokens":                      {callers: callers{tickets: []Ticket{{Uses: 2, Used: 1, Expires: later}, {Uses: 1, Expires: soon}}}, certain: true, until: soon},
		"a spent token":               {callers: callers{tickets: []Ticket{{Uses: 1, Used: 1, Expires: later}}}},
		"an expired token":            {callers: callers{tickets: []Ticket{{Uses: 1, Expires: past}}}},
		"direct credentials":          {callers: callers{credentials: []Credential{{Route: Direct, Expires: later}}}, certain: true, until: later},
		"expired credentials":         {callers: callers{credentials: []Credential{{Route: Direct, Expires: past}}}},
		"credentials of a retired CA": {callers: callers{credentials: []Credential{{Route: Direct, Expires: later, Status: retiredCA}}}},
		"a context over SSH":          {callers: callers{credentials: []Credential{{Route: OverSSH, Expires: later, Renewal: time.Hour}}}},
		"a direct context":            {callers: callers{credentials: []Credential{{Route: Direct, Expires: later, Renewal: time.Hour}}}, certain: true, until: later},
		"a directory of 0.8.0":        {callers: callers{credentials: []Credential{{Expires: later}}}, certain: true, until: later},
		"a context of 0.8.0":          {callers: callers{credentials: []Credential{{Expires: later, Renewal: time.Hour}}}, doubtful: true, until: later},
	} {
		d := c.demand("self", now)
		require.Equal(t, c.certain, d.IsCertain, name)
		require.Equal(t, c.doubtful, len(d.Doubtful) > 0, name)
		require.Equal(t, c.certain || c.doubtful, d.Exists(), name)
		require.Equal(t, c.until, d.Until, name)
	}
}

func TestNewCallersWaitForThePorts(t *testing.T) {
	demand := func(f *fixture) Demand { return get(f.Demand(f.ctx, f.first.request.Name)) }
	closePorts := func(f *fixture) {
		get(f.IssueToHost(f.ctx, "ann", "laptop", layout.Operator, time.Hour))
		f.check(!demand(f).Exists() && get(f.AnnounceClosing(f.ctx, demand(f), "1.0")), "the ports cannot be closed")
	}
	cases := map[string]func(*fixture){
		"a node that has fallen back is not waited for": func(f *fixture) {
			closePorts(f)
			get(f.Store.Put(f.ctx, layout.Live+f.first.request.Name, `{"version":"0.8.0"}`))
			f.token(false)
		},
		"a route must be known, and have credentials": func(f *fixture) {
			f.fails(errOf(f.SetRoute(f.ctx, "ann", "tls")), "invalid route")
			f.fails(errOf(f.SetRoute(f.ctx, "nobody", OverSSH)), "no credentials have")
		},
	}
	for name, add := range map[string]func(context.Context, *fixture) error{
		"token": func(ctx context.Context, f *fixture) error {
			return errOf(f.NewToken(ctx, time.Hour, Ticket{Uses: 1}))
		},
		"credentials": func(ctx context.Context, f *fixture) error {
			return errOf(f.Issue(ctx, "bob", layout.Reader, time.Hour))
		},
		"deployer": func(ctx context.Context, f *fixture) error {
			return errOf(f.IssueDeployer(ctx, "ci", []string{"shop"}, time.Hour))
		},
		"installation": func(ctx context.Context, f *fixture) error { return errOf(f.ExpectServer(ctx, time.Hour)) },
		"route":        func(ctx context.Context, f *fixture) error { return errOf(f.SetRoute(ctx, "ann", Direct)) },
	} {
		cases[name] = func(f *fixture) {
			closePorts(f)
			get(f.Store.Put(f.ctx, layout.Live+f.first.request.Name, `{"version":"1.0"}`))
			outdated, returned := demand(f), make(chan error, 1)
			go func() { returned <- add(f.ctx, f) }()
			require.Eventually(f.t, func() bool { return demand(f).Exists() }, time.Minute, 10*time.Millisecond)
			require.Never(f.t, func() bool { return len(returned) > 0 }, 150*time.Millisecond, 10*time.Millisecond)
			f.must(f.AnnounceOpen(f.ctx))
			f.must(<-returned)
			f.check(!get(f.AnnounceClosing(f.ctx, outdated, "1.0")), "the ports close although a caller has come")
		}
	}
	each(t, 3, cases)
}
