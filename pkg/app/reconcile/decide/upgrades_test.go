package decide

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Postgres 17 declares /db/data as a volume, and 18 declares /db, where the file has always mounted a volume.
func TestARollbackGetsNoOutdatedAnonymousVolumeUnasked(t *testing.T) {
	f := trialOf(service("db", "/db=named", "/db/data="))
	runs(f, service("db", "/db=named", "/db/data="+strings.Repeat("a", 64)))
	require.Empty(t, planOf(t, f).Problems)

	later := service("db", "/db=named")
	later.Image = spec.Image{Name: "app:2", ID: "2"}
	f.Containers = nil
	runs(f, later)
	require.ErrorContains(t, planOf(t, f).Refusal(), "would get the anonymous volume aaaaaaaaaaaa back at /db/data, which lacks what it has written to the volume named since")

	f.Services[0].Consent = project.Consent{Downgrade: true, Revision: 3}
	require.NoError(t, planOf(t, f).Refusal())
	require.Contains(t, fmt.Sprint(planOf(t, f).Problems), "gets the anonymous volume aaaaaaaaaaaa back")

	f.Services[0].Consent, f.Written["volume:named"] = project.Consent{}, false
	require.Empty(t, planOf(t, f).Problems, "the later image has written nothing")
}

func TestAnUpgradeMayComeFromAnotherRepository(t *testing.T) {
	f := trialOf(service("db", "/data=v"))
	runs(f, f.Services[0])
	for _, image := range []spec.Image{{Name: "mirror/app:1", ID: "1"}, {Name: "mirror/app:2", ID: "2"}, {Name: "fork/other:3", ID: "3"}} {
		f.Services[0].Image = image
		p := planOf(t, f)
		require.Empty(t, p.Problems, image)
		f.Record, f.Containers = p.Record, nil
		runs(f, f.Services[0])
	}
}

func TestARestoreEndsTheFailureOfAMigration(t *testing.T) {
	for phase, staysFailed := range map[state.Phase]bool{state.Installed: false, state.Cancelled: true} {
		f := trialOf()
		f.Record.Runs["migrate"] = state.Run{HasFailed: true}
		f.Record.Restores["db"] = state.Restore{Phase: phase}
		p, err := Keep(f)
		require.NoError(t, err)
		require.Equal(t, staysFailed, p.Record.Runs["migrate"].HasFailed)
	}
}
