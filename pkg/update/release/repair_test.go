package release

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

func matching(t *testing.T, r *Repository, pattern string) []string {
	names, err := filepath.Glob(filepath.Join(r.Dir, pattern))
	require.NoError(t, err)
	require.NotEmpty(t, names, pattern)
	return names
}

func removeMatching(t *testing.T, r *Repository, pattern string) {
	for _, name := range matching(t, r, pattern) {
		require.NoError(t, os.Remove(name))
	}
}

func TestRepairOfEachFile(t *testing.T) {
	whole := clone(t, template)
	whole.Guarded = true
	add(t, whole, "1", AddOptions{Schedule: on("stable")})
	add(t, whole, "2", AddOptions{Schedule: on("stable")})
	require.NoError(t, whole.Withdraw("2", "broken"))
	require.NoError(t, whole.Pause("1"))
	before, err := loadPublic(whole.Dir)
	require.NoError(t, err)

	for _, f := range append(before.files, before.roots...) {
		for _, remembers := range []bool{true, false} {
			r := clone(t, whole)
			damaged := filepath.Join(r.Dir, f.name)
			if remembers {
				require.NoError(t, os.WriteFile(damaged, f.data[:len(f.data)/2], 0o644))
			} else {
				require.NoError(t, os.Remove(damaged))
				require.NoError(t, os.Remove(r.besideKeys(lastSignedFile)))
			}
			var log string
			r.Log = func(line string) { log += line }
			require.Error(t, second(Verify(t.Context(), r.Dir, VerifyOptions{})), f.name)
			require.NoError(t, r.Repair(), f.name)

			m := verified(t, r)
			require.Equal(t, "broken", m.Releases[1].Withdrawn, f.name)
			isLastChangeLost := !remembers && (f.name == before.manifestFile() || f.name == tufclient.MetadataFile("targets", before.targets.Version))
			require.Equal(t, !isLastChangeLost, m.Releases[0].Channels["stable"].Paused, f.name)
			if isLastChangeLost {
				require.Contains(t, log, "repeat any later change")
			}
			after, err := loadPublic(r.Dir)
			require.NoError(t, err)
			require.Greater(t, after.targets.Version, before.timestamp.Version)
		}
	}
}

func TestRepairSignsNothingForged(t *testing.T) {
	r, other := clone(t, template), &Repository{Dir: t.TempDir(), Keys: quickKeys(t.TempDir(), "secret")}
	require.NoError(t, other.Init(InitOptions{}))
	add(t, other, "6", AddOptions{Schedule: on("stable")})
	r.Dir = other.Dir
	require.ErrorContains(t, r.Repair(), "no list of releases that these keys have signed")
}

func TestRepairNeedsEveryRoot(t *testing.T) {
	r := clone(t, template)
	require.NoError(t, r.RotateWith([]string{"timestamp"}, Quorum{}, nil))
	removeMatching(t, r, "metadata/1.root.json")
	require.ErrorContains(t, r.Repair(), "1.root.json is lost or damaged")
}

func TestRepairOfLostContents(t *testing.T) {
	r, files := clone(t, template), t.TempDir()
	for _, name := range []string{"a.iso", "b.iso"} {
		require.NoError(t, os.WriteFile(filepath.Join(files, name), []byte(name), 0o644))
	}
	options := AddOptions{Schedule: on("stable"), Deltas: 1, Files: files}
	add(t, r, "1", AddOptions{Schedule: on("stable")})
	add(t, r, "2", options)
	removeMatching(t, r, "targets/2/*")
	removeMatching(t, r, "files/*/a.iso")
	require.Len(t, add(t, r, "2", options).Payloads, 2)
	verified(t, r)

	removeMatching(t, r, "targets/2/*from*")
	removeMatching(t, r, "targets/1/*")
	removeMatching(t, r, "files/*/a.iso")
	require.ErrorContains(t, r.Repair(), "cannot repair the full payload of 1:")
	require.NoError(t, r.Withdraw("1", "lost"))
	require.NoError(t, r.Repair())
	release := verified(t, r).Releases[1]
	require.Len(t, release.Payloads, 1)
	sums, _ := findFile(release, checksumsFile)
	require.Equal(t, describeBytes(checksumsFile, checksums(release.Files)), sums)
	require.Len(t, release.Files, 3)
}

func TestInterruptedMetadataIsNotOverwritten(t *testing.T) {
	r := clone(t, template)
	now := r.now()
	r.Now = func() time.Time { return now }
	written := map[string]bool{}
	for _, cut := range []error{os.ErrClosed, nil} {
		r.beforeWrite = func(name string) error {
			if name == tufclient.TimestampFile {
				return cut
			}
			require.False(t, written[name], name)
			written[name] = true
			return nil
		}
		require.ErrorIs(t, r.Refresh(RefreshOptions{}), cut)
	}
}

func TestOwnersPageIsLeftAlone(t *testing.T) {
	r := clone(t, template)
	page := filepath.Join(r.Dir, pageFile)
	site := RefreshOptions{Site: "https://updates.example.com"}
	require.NoError(t, os.WriteFile(page, []byte("mine"), 0o644))
	require.ErrorContains(t, r.Refresh(site), "it has its own index.html")
	require.NoError(t, os.Remove(page))
	require.NoError(t, r.Refresh(site))

	require.NoError(t, os.WriteFile(page, []byte("mine"), 0o644))
	require.NoError(t, r.Refresh(RefreshOptions{}))
	content, err := os.ReadFile(page)
	require.NoError(t, err)
	require.Equal(t, "mine", string(content))
}

func TestPageOfAForksTemplateIsReplaced(t *testing.T) {
	defer func(original string) { pageTemplate = original }(pageTemplate)
	pageTemplate = "@SITE@\n"
	r := clone(t, template)
	for _, site := range []string{"https://old.example.com", "https://new.example.com"} {
		require.NoError(t, r.Refresh(RefreshOptions{Site: site}))
		page, err := r.readFile(pageFile)
		require.NoError(t, err)
		require.Contains(t, string(page), site)
	}
}

func TestRepairAfterAnOldTimestampHasComeBack(t *testing.T) {
	r := clone(t, template)
	add(t, r, "1", AddOptions{Schedule: on("stable")})
	old, err := r.readFile(tufclient.TimestampFile)
	require.NoError(t, err)
	require.NoError(t, r.Pause("1"))
	require.NoError(t, r.write(tufclient.TimestampFile, old))
	require.NoError(t, r.Repair())
	require.True(t, verified(t, r).Releases[0].Channels["stable"].Paused)
}

func TestRepairOfARegistrysLostBlobs(t *testing.T) {
	location, r := inRegistry(t)
	lose := func(p manifest.Payload) {
		address := strings.Replace(strings.TrimPrefix(location, "oci+"), "/corebox", "/v2/corebox", 1)
		request, err := http.NewRequest(http.MethodDelete, address+"/blobs/sha256:"+p.Info.SHA256, nil)
		require.NoError(t, err)
		response, err := http.DefaultClient.Do(request)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, http.StatusAccepted, response.StatusCode)
	}
	require.NoError(t, addAt(t, r, location, "1"))
	require.NoError(t, addAt(t, r, location, "2"))
	payloads := verifiedAt(t, location).Releases[1].Payloads
	lose(payloads[0])
	require.NoError(t, addAt(t, r, location, "2"))
	require.Len(t, verifiedAt(t, location).Releases[1].Payloads, 2)
	lose(payloads[1])
	require.NoError(t, r.At(t.Context(), location, r.Repair))
	require.Len(t, verifiedAt(t, location).Releases[1].Payloads, 1)
}
