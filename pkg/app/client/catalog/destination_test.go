package catalog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestOnlyAFirstSettingWithTheDefaultsBecomesHourly(t *testing.T) {
	bucket, hourly := Destination{Repository: "s3:all"}, &project.ClusterBackup{Backup: project.Backup{PrefersHourly: true}}
	require.True(t, bucket.PrefersHourly(nil))
	require.True(t, bucket.PrefersHourly(hourly), "its command is repeated")
	require.False(t, bucket.PrefersHourly(&project.ClusterBackup{}), "that of release 0.7.0 is")
	for _, d := range []Destination{{Repository: "/nas"}, {Repository: "s3:all", Schedule: "daily"}, {Repository: "s3:all", Keep: map[string]string{"last": "7"}}} {
		require.False(t, d.PrefersHourly(nil), d)
		require.False(t, d.PrefersHourly(hourly), d)
	}
}
