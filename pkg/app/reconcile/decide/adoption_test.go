package decide

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAPlanHasBothNamesOfAnAdoptedVolume(t *testing.T) {
	f := trialOf(service("db", "/data=shop_data", "/cache=shop_cache"))
	adopted := runs(f, service("db", "/data=old_data", "/cache=shop_cache")).Mounts[0]
	f.Preview, f.Record.Adopted["volume:shop_data"] = true, adopted
	want := []project.Data{
		{Name: "the volume shop_data", RealName: "the volume old_data", Target: "/data", Written: true},
		{Name: "the volume shop_cache", Target: "/cache", Written: true},
	}
	require.ElementsMatch(t, want, planOf(t, f).Steps[0].Step.Data)
}

// A donor's directory that has only the project's files is not adopted. The donor may still write to it as it stops.
func TestADonorThatWritesAsItStopsIsAdoptedByTheNextTry(t *testing.T) {
	const repeat, lost = "has just written to /srv/old/uploads", "would start without what"
	for name, change := range map[string]func(*state.Facts, *spec.Service){
		"":                    func(*state.Facts, *spec.Service) {},
		"without an adoption": func(_ *state.Facts, s *spec.Service) { s.Consent.Adopt = "" },
		"a path of the node":  func(_ *state.Facts, s *spec.Service) { s.Mounts[0].Shipped = "" },
		"a read-only mount":   func(_ *state.Facts, s *spec.Service) { s.Mounts[0].ReadOnly = true },
		"a preview":           func(f *state.Facts, _ *spec.Service) { f.Preview = true },
		"another service wrote": func(f *state.Facts, _ *spec.Service) {
			f.Record.Data = map[string]state.Data{"gone": f.Record.Data["web"]}
		},
	} {
		f := trialOf(service("web", "/uploads=/files/project/uploads"))
		s := &f.Services[0]
		s.Mounts[0].Shipped, s.Consent = "project/uploads", project.Consent{Adopt: "old", Revision: 1}
		f.Record.Note(state.Containers{containerOf(f, "old", service("web", "/uploads=/srv/old/uploads"))})
		change(f, s)
		p := newPlanner(f)
		p.losses.refuseLosses(*s)
		require.Len(t, p.report.problems, 1, name)
		if name == "" {
			require.ErrorContains(t, p.plan().Refusal(), repeat)
		} else {
			require.ErrorContains(t, p.plan().Refusal(), lost, name)
		}
	}
}
