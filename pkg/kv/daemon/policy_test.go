package daemon

import (
	"os"
	"testing"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/require"
)

func TestARepeatedPrefixLoadsWithAWarning(t *testing.T) {
	path := t.TempDir() + "/policy.json"
	write := func(rules string) {
		require.NoError(t, os.WriteFile(path, []byte(`{"format": 1, "admin": "root", "rules": [`+rules+`]}`), 0o600))
	}
	log, logged := test.NewNullLogger()
	write(`{"prefix": "a"}, {"prefix": "ab"}`)
	g, err := newGuard(path, logrus.NewEntry(log))
	require.NoError(t, err)
	require.Empty(t, logged.Entries)

	write(`{"prefix": "a"}, {"prefix": "ab"}, {"prefix": "a", "read": ["user"]}, {"prefix": "a"}`)
	require.NoError(t, g.load())
	require.NoError(t, g.load())
	require.Len(t, g.policy.Load().Rules, 4)
	require.Len(t, logged.Entries, 1, "one for each prefix and each change of the file")
	require.Equal(t, logrus.WarnLevel, logged.LastEntry().Level)
	require.Equal(t, "a", logged.LastEntry().Data["prefix"])
}
