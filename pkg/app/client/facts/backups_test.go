package facts

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
)

func TestWhichSnapshotsFitTogether(t *testing.T) {
	tagged := func(tags ...string) transfer.Snapshot { return transfer.Snapshot{Tags: tags} }
	files, dump := tagged("web", "run=1", "point=a"), tagged("db", "run=1", "point=b", "dump=x")
	later := tagged("db", "run=2")
	later.Time = later.Time.Add(time.Hour)
	for want, all := range map[string][]transfer.Snapshot{
		"are of one point in time":   {files, tagged("cache", "run=1", "point=a")},
		"its dump, which is earlier": {files, {Tags: files.Tags, Paths: []string{transfer.DumpPath}}},
		"each dump has its own":      {dump, files},
		"changes that another lacks": {files, tagged("db", "run=2", "point=b", "dump=x")},
		"1h0m0s apart":               {files, later},
		"not of one point in time":   {dump, files, tagged("cache", "run=1", "point=c")},
	} {
		require.Contains(t, DescribePoint(all), want)
	}
}
