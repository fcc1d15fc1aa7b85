package decide

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

func TestAReadOnlyPlaceBelowMntHasItsRemedy(t *testing.T) {
	bound, inVolume := service("db", "/data=/mnt/db"), service("db", "/data=v")
	inVolume.Volumes = []spec.Resource{{Name: "v", Options: map[string]string{"type": "none", "o": "bind", "device": "/mnt/db"}}}
	for _, s := range []spec.Service{bound, inVolume} {
		f := trialOf(s)
		f.Paths = map[string]state.Path{"/mnt/db": {Resolved: "/mnt/db"}}
		require.ErrorContains(t, planOf(t, f).Refusal(), "mount a writable disk there, or write /var/mnt/db")
	}
}
