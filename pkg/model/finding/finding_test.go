package finding

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/advice"
)

func TestAdviceRepeatsTheOptions(t *testing.T) {
	o := advice.Words{Context: "staging", Project: []string{"-f", "'a b.yaml'", "--env-file", "x"}}
	f := Finding{Who: "it", Cause: "printed 'appctl rm'"}
	f.Remedy = Advise("see %s or %s, and run %s", Appctl("logs", "shop", "web"), Nodectl("nodes"), Appctl("deploy", "shop", "--pull"))
	require.Equal(t, "it printed 'appctl rm'; see 'appctl logs -p shop web' or 'nodectl nodes', and run 'appctl deploy -p shop --pull'", f.Error())
	require.Equal(t, "it printed 'appctl rm'; see 'appctl --context staging logs -p shop web' or 'nodectl nodes --context staging', "+
		"and run 'appctl --context staging deploy -f 'a b.yaml' --env-file x --pull'", f.Text(o))

	stored := Finding{}.WithStoredText("it has failed; run 'appctl rollback -p shop' first")
	require.Equal(t, "it has failed; run 'appctl --context staging rollback -p shop' first", stored.Text(o))
}

func TestAnErrorKeepsItsRemedyUnlessItIsWrapped(t *testing.T) {
	typed := Finding{Cause: "full", Remedy: See(OnNode("df", "-i"))}
	f := FromError("disk /var", typed)
	f.Node = "n1"
	next, where := f.Next()
	require.Equal(t, "n1: disk /var: full; see 'sudo df -i' => n1: sudo df -i", f.Line()+" => "+where+": "+next.Line(advice.Words{}))
	require.Equal(t, "first: full; see 'sudo df -i'", FromError("disk /var", fmt.Errorf("first: %w", typed)).Error())
}

func TestWhatALimitCutsIsHidden(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		var all []Finding
		services := map[Subject]bool{}
		for i := range random.IntN(30) {
			s := Subject{Application: fmt.Sprint("app", random.IntN(3)), Service: fmt.Sprint("service", random.IntN(5))}
			services[s] = true
			s.Name = fmt.Sprint(s.Application, s.Service, i)
			all = append(all, Finding{Kind: Workload, Subject: s})
		}
		listed := Limit(all, "workloads", "%d more")
		require.LessOrEqual(t, len(listed), maxListed+1)
		for _, f := range all {
			isListed := slices.ContainsFunc(listed, func(l Finding) bool { return l.Name == f.Name })
			require.True(t, isListed || listed[maxListed].Conceals(f.Scope()) && listed[maxListed].Severity == Problem, "seed %d", seed)
			hasItsService := slices.ContainsFunc(listed, func(l Finding) bool { return l.Application == f.Application && l.Service == f.Service })
			require.True(t, hasItsService || len(services) > maxListed, "seed %d", seed)
		}
		for _, l := range listed {
			require.False(t, l.Conceals(Scope{Workload, "healthy"}) || l.Conceals(Scope{Kind: Disk}), "seed %d", seed)
		}
	}
}
