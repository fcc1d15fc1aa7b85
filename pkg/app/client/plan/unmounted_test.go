package plan

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestOnlyARollbackReplacesAContainerWithDataUnasked(t *testing.T) {
	f := change(list(service("web", "1")), list(service("web", "2"))).with(func(f *Facts) {
		f.Lines = []Line{{Node: "n1", Service: "web", Step: &project.Step{Action: project.Replace, Discards: []string{"/app/data"}}}}
	})
	for _, verb := range []Verb{Deploy, Apply, Rename, AutoUpdate, Rollback} {
		i := Intent{Verb: verb}
		p := Make(f, i)
		require.True(t, has(p.Risks, DataDiscarded), verb)
		require.Equal(t, verb != Rollback, has(p.Unconsented(i), DataDiscarded), verb)
	}
	text := risksOfDiscards(f)[0].Text(advice.Words{}, "shop")
	require.Contains(t, text, "'appctl deploy -p shop' copies the files")
	require.Contains(t, text, "'appctl salvage -p shop web'")
}

func TestALostNodeIsNotSaidToKeepReplacedData(t *testing.T) {
	for _, lost := range [][]string{nil, {"n1"}} {
		f := Facts{Now: state("a", database("1")), Wanted: state("b", database("1").on("n2")), Lost: lost}
		f.Arrivals = []Arrival{{Service: "db", Origin: "the snapshot"}}
		text := risksOfData(f, f.Wanted.Services[0], project.Consent{})[0].Text(advice.Words{}, "shop")
		require.Equal(t, lost == nil, strings.Contains(text, "its node keeps"), text)
	}
}
