package run

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

func TestABrokenClientFailsTheCommandUnlessItIsExcused(t *testing.T) {
	var warnings []string
	var r Runner
	r.Patience, r.Say, r.Warn = time.Nanosecond, func(string) {}, func(line string) { warnings = append(warnings, line) }
	failures := 100
	look := func(context.Context, plan.Client) ([]finding.Finding, error) {
		failures--
		if failures < 0 {
			return nil, nil
		}
		return []finding.Finding{{Kind: finding.Site, Cause: "responds with 500"}}, nil
	}
	p := plan.Plan{Application: "board", Clients: []plan.Client{{Application: "notes"}}}
	require.ErrorContains(t, r.judgeClients(t.Context(), &facts.Change{}, p, look), "notes worked before the change")

	r.Patience, failures = time.Minute, 1
	require.NoError(t, r.judgeClients(t.Context(), &facts.Change{}, p, look), "it has reconnected")
	require.Empty(t, warnings)

	p.Clients[0].IsExcused, failures = true, 100
	require.NoError(t, r.judgeClients(t.Context(), &facts.Change{}, p, look))
	require.Len(t, warnings, 1)
}
