package decide

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestRedisGetsNoSettingsThatHideItsKeys(t *testing.T) {
	// files takes the second at which they were written, or 0.
	files := func(dir string, saves, appendOnly bool, second int64) state.RedisFiles {
		f := state.RedisFiles{SnapshotOnNode: "/volume" + dir + "/dump.rdb"}
		f.RedisStorage = project.RedisStorage{Snapshot: dir + "/dump.rdb", Saves: saves, AppendOnly: appendOnly, LogDir: dir + "/log", Log: dir + "/aof"}
		if appendOnly {
			f.LogOnNode = "/volume" + dir + "/log/aof"
		}
		if second > 0 {
			f.Written = time.Unix(second, 0)
		}
		return f
	}
	const turnOn, save, copyThem = "config set appendonly yes", "redis-cli save", "copy them there"
	unmounted := files("/data", true, false, 0)
	unmounted.SnapshotOnNode = ""
	for name, c := range map[string]struct {
		now, wanted state.RedisFiles
		refusal     string
	}{
		"no change":                    {files("/data", true, false, 5), files("/data", true, false, 5), ""},
		"appendonly":                   {files("/data", true, false, 5), files("/data", true, true, 0), turnOn},
		"before its first save":        {files("/data", true, false, 0), files("/data", true, true, 0), turnOn},
		"with an old log":              {files("/data", true, false, 5), files("/data", true, true, 4), turnOn},
		"with the log of its stop":     {files("/data", true, false, 5), files("/data", true, true, 5), turnOn},
		"after config set":             {files("/data", true, false, 5), files("/data", true, true, 6), ""},
		"of a cache":                   {files("/data", false, false, 0), files("/data", true, true, 0), ""},
		"without a volume":             {unmounted, files("/data", true, true, 0), ""},
		"no log, but it saves at stop": {files("/data", true, true, 5), files("/data", true, false, 1), ""},
		"no log, and no saves":         {files("/data", false, true, 5), files("/data", true, false, 1), save},
		"no log, after a save":         {files("/data", false, true, 5), files("/data", true, false, 6), ""},
		"only the saves end":           {files("/data", true, true, 5), files("/data", false, true, 5), ""},
		"another dir":                  {files("/data", true, false, 5), files("/data/new", true, false, 0), copyThem},
		"another dir for the log":      {files("/data", true, true, 5), files("/data/new", true, true, 0), copyThem},
		"another dir, after a copy":    {files("/data", true, false, 5), files("/data/new", true, false, 5), ""},
		"both":                         {files("/data", true, false, 5), files("/data/new", true, true, 0), "only one of the two"},
	} {
		s := service("db", "/data=data")
		f := trialOf(s)
		runs(f, s)
		f.Preview, f.Redis = true, map[string]state.RedisChange{"db": {Now: c.now, Wanted: c.wanted}}
		if c.refusal == "" {
			require.NoError(t, planOf(t, f).Refusal(), name)
			continue
		}
		require.ErrorContains(t, planOf(t, f).Refusal(), c.refusal, name)
		f.Services[0].Consent.EmptyVolumes = true
		require.NoError(t, planOf(t, f).Refusal(), name)
	}
}
