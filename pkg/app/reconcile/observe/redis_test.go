package observe

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func TestOnlyTheFilesThatRedisLoadsCount(t *testing.T) {
	for files, want := range map[string][2]bool{
		"dump.rdb=x":       {true, false},
		"appendonly.aof=x": {false, true}, // of version 6
		"appendonlydir/appendonly.aof.1.incr.aof=x": {false, true},
		"appendonlydir/other.aof.manifest=x":        {false, false},
	} {
		dir := t.TempDir()
		fsynctest.Write(t, dir, files)
		places := []spec.MountedPlace{{Target: "/data", Path: dir}, {Target: "/", Path: t.TempDir()}}
		storage := project.RedisStorage{Snapshot: "/data/dump.rdb", LogDir: "/data/appendonlydir", Log: "/data/appendonly.aof"}
		require.Equal(t, want[0], !redisFiles(storage, places).Written.IsZero(), files)
		storage.AppendOnly = true
		require.Equal(t, want[1], !redisFiles(storage, places).Written.IsZero(), files)
	}
}
