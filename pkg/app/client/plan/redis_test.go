package plan

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestRedisIsRestoredOnlyWithSettingsThatLoadTheSnapshot(t *testing.T) {
	redis := func(options string) project.Service {
		return project.Service{Definition: project.Definition{"command": json.RawMessage(`["redis-server"` + options + `]`)}}
	}
	plain, logged, cache := redis(""), redis(`,"--appendonly","yes"`), redis(`,"--save",""`)
	require.ErrorContains(t, CheckRedisLoads(plain, logged), "in /data/dump.rdb, and it would look for them in /data/appendonlydir/appendonly.aof.*")
	require.Error(t, CheckRedisLoads(logged, plain))
	require.NoError(t, CheckRedisLoads(logged, redis(`,"--appendonly","yes","--dbfilename","other"`)))
	require.NoError(t, CheckRedisLoads(cache, logged))
	require.NoError(t, CheckRedisLoads(project.Service{}, logged), "the snapshot has no definition")
}
