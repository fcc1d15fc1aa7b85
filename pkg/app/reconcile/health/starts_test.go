package health

import (
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
)

func TestWhichContainerIsStillPreparingItsData(t *testing.T) {
	closed, open := []state.Listener{{Port: 5432}}, []state.Listener{{Port: 5432, Accepts: true}}
	for name, c := range map[string]struct {
		now              condition.Condition
		ports, sibling   []state.Listener
		converts         bool
		age, startedLate time.Duration
		restarts         int
		want             bool
	}{
		"within its start period":             {now: condition.Starting, want: true},
		"after its check has given up":        {now: condition.Unhealthy, ports: closed, age: time.Hour, want: true},
		"with a check that is wrong":          {now: condition.Unhealthy, ports: open},
		"an import without ports":             {now: condition.Unhealthy, want: true},
		"a conversion without any sign":       {now: condition.Unhealthy, converts: true},
		"a database without a check":          {now: condition.Healthy, ports: closed, want: true},
		"one that serves":                     {now: condition.Healthy, ports: open},
		"one that has never used its port":    {now: condition.Healthy, ports: closed, age: time.Hour},
		"a worker beside its web service":     {now: condition.Healthy, ports: closed, sibling: open},
		"one whose published port is unused":  {now: condition.Healthy, ports: []state.Listener{{Port: 80, Published: "80"}}},
		"one that has crashed":                {now: condition.Starting, restarts: 1},
		"one that was started again, by hand": {now: condition.Starting, startedLate: time.Hour},
	} {
		p := state.Preparation{Kind: state.Initialising, Began: time.Unix(1e9, 0)}
		if c.converts {
			p.Kind = state.Converting
		}
		own := &state.Container{Condition: c.now, Health: &container.Health{}, Listeners: c.ports, Restarts: c.restarts, StartedAt: p.Began.Add(c.startedLate)}
		status := state.Status{Now: own.StartedAt.Add(c.age), Containers: state.Containers{own, {Listeners: c.sibling}}}
		require.Equal(t, c.want, IsPreparing(status, own, p), name)
	}
}
