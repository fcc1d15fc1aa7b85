package plan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

func TestNoDumpStandsForAVolumeThatIsOnlyRead(t *testing.T) {
	const photos, data = "the volume photos", "the volume data"
	s := project.Service{Name: "db", Data: []string{data, photos}}
	s = s.WithVolume("data", project.Resource{Name: "data"}).WithVolume("photos", project.Resource{Name: "photos"})
	s = s.WithVolumeEntries([]project.VolumeEntry{{Type: "volume", Source: "data", Target: "/data"}, {Type: "volume", Source: "photos", Target: "/photos", ReadOnly: true}})
	s = projecttest.WithBackupOptions(s, project.BackupOptions{Dump: []string{"dump"}})
	s = project.Inherit("shop", []project.Service{s}, &project.ClusterBackup{})[0]
	require.Equal(t, []string{data, photos}, s.SavedData())
	require.Equal(t, []string{data}, s.DumpedData())

	snapshot := transfer.Snapshot{Paths: []string{transfer.DumpPath}}
	require.True(t, hasPlace(snapshot, s, data))
	require.False(t, hasPlace(snapshot, s, photos), "as in a snapshot of release 0.8.0")
	snapshot.Paths = append(snapshot.Paths, transfer.FilesPath+"photos")
	require.True(t, hasPlace(snapshot, s, photos))
}
