package decide

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

func TestAReleaseRemovesOnlyWhatAnEvictionHasLeftStopped(t *testing.T) {
	for name, c := range map[string]struct{ isHeld, isOfBackup, isRemoved bool }{
		"an eviction has stopped it": {true, false, true},
		"a backup has stopped it":    {true, true, false},
		"an operator has stopped it": {false, false, false},
	} {
		f := trialOf()
		db := runs(f, service("db", "/data=v"))
		db.IsActive = false
		if c.isHeld {
			f.Hold.Services = []string{"db"}
		}
		if c.isOfBackup {
			f.Journal.Stopped = []string{db.ID}
		}
		p, err := Release(f)
		require.NoError(t, err)
		_, beginsWithSwap := p.Prepare[0].(Swap)
		require.Equal(t, c.isRemoved, !beginsWithSwap, name)
	}
}

func TestAJournalIsOfATurnUntilTheHoldHasEnded(t *testing.T) {
	f := trialOf()
	f.Journal.IsOfTurn = true
	p, err := Release(f)
	require.NoError(t, err)
	require.Equal(t, []Operation{SetJournal{state.OperationJournal{IsOfTurn: true}}, SetHold{}, SetJournal{}}, p.Prepare[2:])
}

func TestAVolumeThatTwoDepartingServicesShareHasOneSuccessor(t *testing.T) {
	f := trialOf(service("store", "/data="))
	volume := withAnonymousVolume(f, "db", "a").Mounts[0].Volume
	withAnonymousVolume(f, "twin", "a")
	p := planOf(t, f)
	require.NoError(t, p.Refusal())
	require.Equal(t, volume, p.Updates[0].Inherit["1"][0].Source)
}
