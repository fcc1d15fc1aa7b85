package appstatus

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

func TestARunningServiceHasToServe(t *testing.T) {
	const deaf, closed = "does not accept connections on its port 80", "service shop-web (shop-web-1:80): refused"
	const elapsed, young = time.Minute, time.Second
	ahead, behind := time.Now().Add(time.Hour), time.Now().Add(-time.Hour) // the node's clock
	for name, c := range map[string]struct {
		vitals         project.Vitals
		reported, want string
	}{
		"its listener has died":   {vitals: project.Vitals{State: failing, Problem: deaf, Started: ahead, Uptime: 2 * elapsed}, want: deaf},
		"it does not listen yet":  {vitals: project.Vitals{State: starting, Problem: deaf, Started: behind, Uptime: young}, want: deaf},
		"a published port closes": {vitals: project.Vitals{State: running, Started: ahead, Uptime: 2 * elapsed}, reported: closed, want: "fails its check: refused"},
		"the store is behind":     {vitals: project.Vitals{State: running, Started: behind, Uptime: young}, reported: closed},
		"a backup fails":          {vitals: project.Vitals{State: running, Uptime: 2 * elapsed}, reported: "backup shop/web: the last run has failed"},
	} {
		c.vitals.Service, c.vitals.Running = "web", 1
		f := facts{
			hasQuorum: true, placed: map[string][]string{"web": {"n1"}}, vitals: map[string][]project.Vitals{"n1": {c.vitals}},
			nodes: map[string]registry.Entry{"n1": {Status: &registry.Status{Problems: []string{c.reported}}}},
		}
		const status = `{"name": "shop", "phase": "done", "target": {"digest": "d", "services": [{"name": "web"}]}, "nodes": [{"node": "n1", "state": "current"}]}`
		require.NoError(t, json.Unmarshal([]byte(status), &f.Status))
		_, err := judge(f).CheckServing([]string{"db"}, elapsed)
		require.NoError(t, err, name)
		isNew, err := judge(f).CheckServing(nil, elapsed)
		if c.want == "" {
			require.NoError(t, err, name)
			continue
		}
		require.EqualError(t, err, "service web on n1 "+c.want+"; see 'appctl logs -p shop web'; try 'appctl restart -p shop web'", name)
		require.Equal(t, c.vitals.Uptime == young, isNew, name)
	}
}
