package engine

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/servicelog"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestRenamedServicesDoNotGrowTheLogs(t *testing.T) {
	l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	e := &Engine{Observer: observe.Observer{Local: l}}
	names := []string{"db", "web"}
	for i := range formerServices + 3 {
		names = append(names, fmt.Sprint("former", i))
	}
	for i, name := range names {
		require.NoError(t, servicelog.Store(l, name, servicelog.Removed{Lines: []string{"line\n"}}))
		require.NoError(t, os.Chtimes(l.Path("logs."+name), time.Time{}, time.Unix(int64(i), 0)))
	}
	require.NoError(t, os.WriteFile(l.Path("places.db"), []byte(`{"places":[{"volume":"rows"}]}`), 0o600))
	sweep := func(a project.Assignment) []string {
		require.NoError(t, e.SweepLogs(a))
		return servicelog.Services(l)
	}
	require.ElementsMatch(t, names, sweep(project.Assignment{Document: "1", Partial: true}))
	require.ElementsMatch(t, append(names[5:], "db", "web"), sweep(project.Assignment{Document: "1", Services: []project.Assigned{{Name: "web"}}}))
	require.Equal(t, []string{"db"}, sweep(project.Assignment{}))

	require.NoError(t, os.WriteFile(l.Path("places.db"), []byte("{"), 0o600))
	require.Error(t, e.SweepLogs(project.Assignment{}))
	require.Equal(t, []string{"db"}, servicelog.Services(l))
}
