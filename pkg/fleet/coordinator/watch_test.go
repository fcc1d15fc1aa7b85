package coordinator

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestOnlyNewProblemsCountAgainstAConfig(t *testing.T) {
	f := newFleet(t)
	const (
		own    = `{"kind":"workload","application":"web","name":"web.service","cause":"has failed"}`
		others = `{"kind":"workload","application":"db","name":"db.service","cause":"has failed"}`
		check  = `{"kind":"failed health checks","checks":["disk"]}`
		checks = `{"kind":"failed health checks","checks":["disk","dns"]}`
	)
	f.put(layout.Nodes+"n1", `{"name":"n1"}`)
	f.put(layout.Specs+"web", keys.Specs.At("web").Encode(rollout.Group{Revisions: []rollout.Revision{{Number: 1, Digest: "d", Strategy: rollout.Strategy{Parallel: 1}}}}))
	problems := func(findings string) (texts []string) {
		f.put(layout.Live+"n1", `{"compose":9,"findings":[`+findings+`]}`)
		c := f.coordinator(t.Context())
		f.work(c)
		for _, a := range c.harm(c.State(), time.Now())["web"].Ailments {
			texts = append(texts, a.Problem)
		}
		return texts
	}
	require.Empty(t, problems(own+","+check))
	require.Empty(t, problems(own+","+check+","+others))
	require.Equal(t, []string{"health check dns: it fails"}, problems(checks))
	require.Equal(t, []string{"workload web.service: has failed"}, problems(own), "it had recovered")
}
