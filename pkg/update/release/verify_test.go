package release

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/payload"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
)

// A payload can match its hash and still not install.
func TestVerifyAppliesEveryPayload(t *testing.T) {
	r := clone(t, template)
	add(t, r, "1", AddOptions{})
	add(t, r, "2", AddOptions{Deltas: 1})
	for _, c := range []struct {
		options VerifyOptions
		want    string
	}{
		{VerifyOptions{}, "installs 1, installs 2, updates 1 to 2"},
		{VerifyOptions{Version: "1"}, "matches its hash"},
		{VerifyOptions{MetadataOnly: true}, ""},
	} {
		var done []string
		c.options.Log = func(line string) {
			_, what, _ := strings.Cut(line, " ")
			done = append(done, what)
		}
		require.NoError(t, second(Verify(t.Context(), r.Dir, c.options)))
		slices.Sort(done)
		if got := strings.Join(done, ", "); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestDownloadGivesTheSignedSlot(t *testing.T) {
	r, dir := clone(t, template), t.TempDir()
	added := add(t, r, "1", AddOptions{Schedule: on("stable")})
	require.NoError(t, second(Download(t.Context(), r.Dir, dir, DownloadOptions{})))
	if got, err := payload.Describe(dir); err != nil || got != added.Image {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestSlotThatChangesDuringAnAddIsNotSigned(t *testing.T) {
	r, dir := clone(t, template), slot(t, "1")
	other := payloadtest.Slot(t, "1", []byte("a second build"))
	link := filepath.Join(t.TempDir(), "slot")
	require.NoError(t, os.Symlink(dir, link))
	r.Log = func(string) { // it is told before the payload is created
		require.NoError(t, os.Remove(link))
		require.NoError(t, os.Symlink(other, link))
	}
	fails(t, second(r.Add(t.Context(), link, AddOptions{})), "it changed while")
	if signed := verified(t, r).Releases; len(signed) > 0 {
		t.Errorf("signed %v", signed)
	}
}

func TestMirrorDoesNotGoBackToAnOlderTimestamp(t *testing.T) {
	source, mirror := guarded(t), &Repository{Dir: t.TempDir()}
	older := backup(t, source)
	require.NoError(t, source.Refresh(RefreshOptions{}))
	require.NoError(t, second(mirror.Mirror(t.Context(), source.Dir, MirrorOptions{})))
	fails(t, second(mirror.Mirror(t.Context(), older.Dir, MirrorOptions{})), "it is newer than the source")
}

func TestRemoteMetadataCannotNameAFileOutside(t *testing.T) {
	r := &Repository{Dir: t.TempDir()}
	for _, name := range []string{"../keys/root.json", "/" + tufclient.TimestampFile} {
		fails(t, second(r.pullFile(name)), "its metadata names the file")
	}
}

func TestInvalidNamesAreNotSigned(t *testing.T) {
	r := clone(t, template)
	add(t, r, "1", AddOptions{})
	r.beforeWrite = func(name string) error { t.Errorf("wrote %s", name); return nil }
	for _, site := range []string{"https://", "https://user@example.com", "ftp://example.com", "https://example.com/$(id)", "https://example.com/%"} {
		fails(t, r.Refresh(RefreshOptions{Site: site}), "cannot use the site")
		fails(t, second(r.Add(t.Context(), slot(t, "2"), AddOptions{Site: site})), "cannot use the site")
	}
	fails(t, r.Promote("1", Schedule{Channels: []string{"../a"}, NewChannel: true}), "cannot use the name")
	for _, reason := range []string{" ", strings.Repeat("a", maxReason+1)} {
		fails(t, r.Withdraw("1", reason), "reason")
	}
}
