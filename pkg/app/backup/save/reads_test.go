package save

import (
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAVolumeThatIsOnlyReadIsSavedBesideADump(t *testing.T) {
	b := &backup{repo: &repository.Repository{Settings: &project.Backup{IsInherited: true, Dump: []string{"dump"}}}}
	b.capture.bytes, b.capture.data = 4, []locate.Location{
		{Mount: transfer.Mount{Target: "/data"}, Place: spec.MountedPlace{Path: "/volumes/data"}},
		{Mount: transfer.Mount{Target: "/photos"}, Place: spec.MountedPlace{Path: "/volumes/photos", ReadOnly: true}},
	}
	require.NoError(t, b.gatherFiles(t.Context(), &copySet{}))
	require.Equal(t, []mount.Mount{operation.Bind("/volumes/photos", transfer.FilesPath+"photos", true)}, b.capture.mounts)
	require.Empty(t, b.capture.copies, "nothing is paused for it")
	require.EqualValues(t, 4, b.sizes().Bytes, "the size of the dump")
}
