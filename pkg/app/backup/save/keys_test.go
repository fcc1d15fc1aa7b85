package save

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/database"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/policy"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
)

func TestKeysThatVanishFromRedisRaiseTheAlarm(t *testing.T) {
	const cache = -1
	backUp := func(keys int) *backup {
		b := backupOfPostgres(t, 0)
		b.db = databases{servers: []*database.Server{{Method: database.SaveFirst, Keys: keys}}}
		return b
	}
	for _, c := range []struct {
		before, now int
		want        string
	}{
		{1000, 499, "1000 keys"}, {1000, 500, ""}, {3, 0, "3 keys"}, {12, 2, "12 keys"},
		{1, 0, ""}, {9, 2, ""}, {1000, cache, ""}, {cache, 0, ""},
	} {
		earlier := transfer.Snapshot{Tags: backUp(c.before).tags("", backupset.ID{})}
		require.Equal(t, c.want, backUp(c.now).sizes().ShrinkageFrom(earlier), c)
	}
}

func TestADumpIsRepeatedOnlySoOften(t *testing.T) {
	require.True(t, policy.MayRepeatDump(2, time.Hour))
	require.False(t, policy.MayRepeatDump(3, time.Hour))
	require.True(t, policy.MayRepeatDump(19, time.Minute))
	require.False(t, policy.MayRepeatDump(20, time.Minute))
}
