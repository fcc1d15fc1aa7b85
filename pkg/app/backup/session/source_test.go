package session

import (
	"net"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
)

// offerOf returns a function that asks one source for its offer. The first path is copied.
func offerOf(t *testing.T, paths ...string) func() []transfer.Mount {
	near, far := net.Pipe()
	go ServeSource(t.Context(), paths, far, far)
	client := transfer.NewClient(t.Context(), func(_, _ string) {})
	t.Cleanup(client.Close)
	session := client.Open("old", near)
	return func() []transfer.Mount {
		reply, err := session.Call(transfer.Request{Verb: transfer.Offer, Mounts: []transfer.Mount{{Bytes: 1}}})
		require.NoError(t, err)
		return reply.Mounts
	}
}

func TestASourceSaysWhichPathsItsCopyLacks(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(dir+"/plain", 0o700))
	require.NoError(t, os.Symlink("plain", dir+"/inside"))
	require.NoError(t, os.Symlink(t.TempDir(), dir+"/outside"))
	require.NoError(t, os.Symlink("absent", dir+"/dangling"))
	for name, want := range map[string]bool{"plain": true, "inside": true, "outside": false, "dangling": false} {
		require.Equal(t, want, offerOf(t, dir, dir+"/"+name)()[1].IsCopied, name)
	}
}

func TestALaterOfferHasNewSumsAndMeasuresNothing(t *testing.T) {
	file := t.TempDir() + "/state.json"
	require.NoError(t, os.WriteFile(file, []byte("before"), 0o600))
	offer := offerOf(t, t.TempDir(), file)
	before := offer()
	require.NoError(t, os.WriteFile(file, []byte("after"), 0o600))
	after := offer()
	require.NotEqual(t, before[1].Sum, after[1].Sum)
	require.EqualValues(t, 1, after[0].Bytes)
}
