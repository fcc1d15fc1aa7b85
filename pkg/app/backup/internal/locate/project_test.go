package locate

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

func TestAnEmptyVolumeBesideTheProjectsFilesIsNoData(t *testing.T) {
	code := Location{Place: spec.MountedPlace{Path: t.TempDir(), Shipped: "project/cloud"}}
	volume := Location{Place: spec.MountedPlace{Path: t.TempDir(), Volume: "config"}}
	require.True(t, HaveOnlyProjectFiles(&state.Facts{}, []Location{code, volume}))
	require.False(t, HaveOnlyProjectFiles(&state.Facts{}, []Location{volume}))
	require.NoError(t, os.WriteFile(volume.Place.Path+"/rows", nil, 0o600))
	require.False(t, HaveOnlyProjectFiles(&state.Facts{}, []Location{code, volume}))
}
