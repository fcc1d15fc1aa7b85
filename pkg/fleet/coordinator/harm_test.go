package coordinator

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/stage"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestTheNextCoordinatorKnowsWhatWorkedBeforeARollout(t *testing.T) {
	f := newFleet(t)
	const healthy, broken = `{"compose":9}`, `{"compose":9,"findings":[{"kind":"workload","application":"shop","service":"web","name":"shop-web-1","cause":"is unhealthy"}]}`
	const typed = `{"compose":9,"findings":[{"kind":"workload","application":"shop","service":"web","name":"front","who":"it","cause":"has exited"}]}`
	const cut = `{"compose":9,"findings":[{"kind":"further","hides":[{"kind":"workload","application":"shop"}]}]}`
	for name, status := range map[string]string{"n1": healthy, "n2": broken, "n3": `{"compose":9}`, "n4": typed, "n5": cut} {
		f.put(layout.Nodes+name, `{"name":"`+name+`"}`)
		f.put(layout.Live+name, status)
	}
	require.NoError(t, f.setProject(project.Service{Name: "web"}))
	first := f.open().Groups["shop"].Latest()
	f.put(layout.GroupRollouts+"shop", keys.Rollouts.At("shop").Encode(rollout.Rollout{Target: first, Stable: first, Phase: rollout.Done}))
	require.NoError(t, f.setProject(project.Service{Name: "web", Completes: true}))
	ailments := func() []stage.Ailment {
		c := f.coordinator(t.Context())
		f.work(c)
		return c.harm(c.State(), time.Now())["shop"].Ailments
	}
	require.Empty(t, ailments())
	f.put(layout.Live+"n1", broken)
	f.put(layout.Live+"n3", typed)
	f.put(layout.Live+"n5", typed)
	require.Equal(t, []stage.Ailment{{Node: "n1", Service: "web", Problem: "is unhealthy"}, {Node: "n3", Service: "web", Problem: "it has exited"}}, ailments())
}

func TestABaselineForgetsWhatHasRecovered(t *testing.T) {
	const check, service = "health check shop" + broken, "workload shop/web" + broken
	config := rollout.Rollout{}
	application := rollout.Rollout{Target: rollout.Revision{Services: []project.Placement{{Name: "web"}}}}
	soaking := application
	soaking.Batch = rollout.Batch{Nodes: []string{"n1"}, IsCanary: true, Soaks: true}
	for name, c := range map[string]struct {
		rollout        rollout.Rollout
		line, findings string
		isExcused      bool
	}{
		"a check that passes":      {config, check, ``, false},
		"a check that still fails": {config, check, `{"kind":"` + string(finding.Health) + `","checks":["shop"]}`, true},
		"a check that has not run": {config, check, `{"kind":"first","severity":"pending","hides":[{"kind":"health check"}]}`, true},
		"a service in a soak":      {soaking, service, ``, false},
		"a service outside a soak": {application, service, ``, true},
	} {
		f := newFleet(t)
		f.put(layout.Live+"n1", `{"findings":[`+c.findings+`]}`)
		f.put(layout.GroupRollouts+"shop", keys.Rollouts.At("shop").Encode(c.rollout))
		f.put(layout.Baselines+"shop", keys.Baselines.At("shop").Encode(keys.Baseline{"n1": {c.line}}))
		require.Equal(t, c.isExcused, len(f.coordinator(t.Context()).nextBaseline("shop")["n1"]) > 0, name)
	}
}
