package release

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/objects"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
)

func TestWhatPruneKeeps(t *testing.T) {
	for _, c := range []struct {
		name, history  string
		keep           int
		pruned, listed string
	}{
		{"the newest", "1 stable; 2 stable; 3 stable", 2, "1", "2 3"},
		{"of each channel", "1 stable; 2 stable; 3 beta; 4 beta; 5", 1, "1 3", "2 4 5"},
		{"several of each channel", "1 stable; 2 stable; 3 stable; 4 beta; 5 beta", 2, "1", "2 3 4 5"},
		{"none behind one that reaches all", "1 stable; 2 stable:paused; 3 stable", 1, "1 2", "3"},
		{"one that reaches all", "1 stable; 2 stable; 3 stable:paused; 4 stable:5%", 1, "1", "2 3 4"},
		{"required ones", "1 required stable; 2 stable; 3 stable", 1, "2", "1 3"},
		{"a withdrawal, without payloads", "1 withdrawn stable; 2 stable", 1, "1", "1 2"},
		{"a recent withdrawn one, which does not count", "1 stable; 2 withdrawn stable", 1, "", "1 2"},
		{"the target of a rollback", "1 stable; 2 withdrawn stable to=1; 3 stable", 1, "2", "1 2 3"},
	} {
		m := history(t, c.history)
		pruned := strings.Join(prune(&m, PruneOptions{Keep: c.keep}, time.Now()), " ")
		var listed []string
		for _, r := range m.Releases {
			listed = append(listed, r.Image.Version)
		}
		if pruned != c.pruned || strings.Join(listed, " ") != c.listed {
			t.Errorf("%s: pruned %q and left %q; want %q and %q", c.name, pruned, listed, c.pruned, c.listed)
		}
		if again := prune(&m, PruneOptions{Keep: c.keep}, time.Now()); len(again) > 0 {
			t.Errorf("%s: a second run pruned %q", c.name, again)
		}
	}
}

func TestPruneKeepsWhatAwaitsPromotion(t *testing.T) {
	m := history(t, "1 stable; 2 beta; 3 stable; 4 beta:paused; 5 beta; 6 beta")
	if pruned := strings.Join(prune(&m, PruneOptions{Keep: 1, Awaiting: "stable"}, time.Now()), " "); pruned != "1 2" {
		t.Errorf("pruned %q", pruned)
	}
}

func TestWhichUnusedFilesAreGarbage(t *testing.T) {
	hash := strings.Repeat("a1", 32)
	for name, want := range map[string][2]bool{ // at once, and after the grace period
		"targets/1/" + hash + ".full.payload": {true, true},
		"targets/" + hash + ".manifest.json":  {false, true},
		"metadata/7.snapshot.json":            {false, true},
		"metadata/7.targets.json":             {false, true},
		"files/" + hash[:16] + "/corebox.iso": {true, true},

		"files/2024/corebox.iso":                                 {},
		"files/sixteen-letters-/corebox.iso":                     {},
		"metadata/7.root.json":                                   {},
		"metadata/timestamp.json":                                {},
		"metadata/old.targets.json":                              {},
		"metadata/.targets.json":                                 {},
		"targets/old.manifest.json":                              {},
		"targets/1/abc.full.payload":                             {},
		"targets/1/" + hash + ".txt":                             {},
		"targets/1/" + strings.Repeat("x", 64) + ".full.payload": {},
	} {
		if got := [2]bool{isGarbage(name, metadataGrace), isGarbage(name, metadataGrace+1)}; got != want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestPruneDeletesOnlyItsOwnUnusedFiles(t *testing.T) {
	r := guarded(t)
	first := add(t, r, "1", AddOptions{Schedule: on("stable")})
	add(t, r, "2", AddOptions{Schedule: on("stable"), Deltas: 1})
	add(t, r, "3", AddOptions{Schedule: on("stable"), Deltas: 2})
	require.NoError(t, r.Withdraw("2", "bad"))
	require.NoError(t, r.Refresh(RefreshOptions{Root: true}))
	foreign := []string{"index.html", "targets/2/notes.payload", "metadata/old.targets.json", "backup/1.targets.json"}
	for _, name := range foreign {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(r.Dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(r.Dir, name), nil, 0o644))
	}
	fails(t, second(r.Prune(PruneOptions{})), "fewer than one")

	planned, err := r.Prune(PruneOptions{Keep: 1, DryRun: true})
	require.NoError(t, err)
	if m := verified(t, r); len(m.Releases) != 3 {
		t.Fatal("a dry run has pruned")
	}
	removed, err := r.Prune(PruneOptions{Keep: 1})
	require.NoError(t, err)
	if removed.Files != 3 || planned.Files != 3 || exists(filepath.Join(r.Dir, "targets/1")) {
		t.Errorf("planned %+v and removed %+v; want the 3 payloads of 1 and 2", planned, removed)
	}
	m := verified(t, r)
	if _, ok := m.Releases[1].Payload(first.Image.RootHash); !ok || m.Releases[0].Withdrawn == "" {
		t.Errorf("nodes on 1 lost their delta, or those on 2 the withdrawal: %+v", m)
	}

	r.Now = func() time.Time { return time.Now().Add(2 * metadataGrace) }
	require.NoError(t, second(r.Prune(PruneOptions{Keep: 1})))
	r.Now = nil
	verified(t, r)
	if left, _ := filepath.Glob(filepath.Join(r.Dir, "metadata/[0-9]*.[st]*.json")); len(left) != 2 {
		t.Errorf("left %q", left)
	}
	for _, name := range append(foreign, tufclient.MetadataFile("root", 1), tufclient.MetadataFile("root", 2)) {
		if !exists(filepath.Join(r.Dir, name)) {
			t.Errorf("deleted %s", name)
		}
	}

	fails(t, second(r.Add(t.Context(), payloadtest.Slot(t, "1", nil), AddOptions{})), "different contents")
	add(t, r, "4", AddOptions{Deltas: 3})
	add(t, r, "1", AddOptions{})
	verified(t, r)
}

func TestABucketKeepsWhatAnotherPublisherMayBeAdding(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", t.TempDir()+"/none")
	uploaded, hash := time.Now().UTC().Truncate(time.Second), strings.Repeat("a1", 32)
	p := manifest.Payload{Path: "1/full.payload"}
	p.Info.SHA256 = hash
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, "<ListBucketResult><Contents><Key>%s</Key><LastModified>%s</LastModified></Contents></ListBucketResult>",
			tufclient.TargetFile(p.Path, hash), uploaded.Format(time.RFC3339))
	}))
	defer server.Close()
	site, err := objects.OpenSite("s3://updates?region=local&endpoint=" + server.URL)
	require.NoError(t, err)
	sweep := func(s *state, age time.Duration) (files int, log string) {
		r := &Repository{remote: &remote{destination: bucket{site}, ctx: t.Context()}}
		r.Now, r.Log = func() time.Time { return uploaded.Add(age) }, func(line string) { log += line }
		removed, err := r.sweep(s, PruneOptions{DryRun: true})
		require.NoError(t, err)
		return removed.Files, log
	}
	files, log := sweep(&state{}, metadataGrace-time.Second)
	require.Zero(t, files)
	require.Contains(t, log, "1 unused files stay")

	files, log = sweep(&state{}, metadataGrace)
	require.Equal(t, 1, files)
	require.Empty(t, log)

	signed := lastSigned{Manifest: manifest.Manifest{Releases: []manifest.Release{{Payloads: []manifest.Payload{p}}}}}
	files, _ = sweep(&state{unpublished: signed}, metadataGrace)
	require.Zero(t, files, "an interrupted change needs it")
}
