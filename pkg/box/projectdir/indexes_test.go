package projectdir_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestIndexesAreAProblemUntilACheckHasPassed(t *testing.T) {
	l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	stored := func(x project.Indexes) (problem, fix string) {
		require.NoError(t, l.SetIndexes("db", x))
		require.Equal(t, x, l.Indexes()["db"])
		return l.Indexes()["db"].Problem()
	}
	problem, _ := stored(project.Indexes{IsDue: true, Failure: "the time has run out"})
	require.Regexp(t, "not checked.*: the time has run out$", problem)

	problem, fix := stored(project.Indexes{IsDue: true, Broken: []project.Index{{Database: "app", Name: "public.\"a\nb\"", State: "23505"}, {}}})
	require.Regexp(t, `^[^\n]*"app".*1 more.*duplicates$`, problem)
	require.Contains(t, fix, "REINDEX")

	problem, _ = stored(project.Indexes{Note: "has rebuilt all"})
	require.Empty(t, problem)
	stored(project.Indexes{})
	require.Empty(t, l.Indexes())

	require.NoError(t, os.WriteFile(l.Path("indexes", "db"), []byte("{"), 0o600))
	require.NoError(t, os.WriteFile(l.Path("indexes", ".db.123"), nil, 0o600))
	require.Equal(t, map[string]project.Indexes{"db": {IsDue: true}}, l.Indexes(), "a damaged entry is checked again")
}
