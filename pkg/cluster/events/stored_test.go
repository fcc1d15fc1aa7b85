package events

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
)

// The outbox outlasts the reboot into another release, and has the update whose outcome that release reports.
func TestAnOutboxOfRelease0100KeepsItsBytes(t *testing.T) {
	const stored = "testdata/0.10.0/outbox.json"
	o := OpenOutbox("n1", stored, logrus.NewEntry(logrus.New()))
	o.file = filepath.Join(t.TempDir(), "outbox.json")
	o.save()
	want, err := os.ReadFile(stored)
	require.NoError(t, err)
	got, err := os.ReadFile(o.file)
	require.NoError(t, err)
	require.Equal(t, string(want), string(got))

	o.NoteUpdate("2", "")
	require.Len(t, o.state.Waiting, 3)
	require.Equal(t, "to 2", o.state.Waiting[2].Event.Detail)
}
