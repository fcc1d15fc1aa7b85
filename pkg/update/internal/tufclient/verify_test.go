package tufclient_test

import (
	"bytes"
	"errors"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// except serves a repository, but for the files whose names have a suffix.
func except(repo *release.Repository, suffix string, instead http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, suffix) {
			instead(w, r)
		} else {
			files(repo)(w, r)
		}
	}
}

func stored(t *testing.T, node tufclient.Config) map[string]string {
	names, err := filepath.Glob(node.Dir + "/*")
	require.NoError(t, err)
	contents := map[string]string{}
	for _, name := range names {
		contents[name] = string(read(t, name))
	}
	return contents
}

func TestBadMetadataChangesNothing(t *testing.T) {
	r, node := clone(t, template), newNode(t)
	add(t, r, "1")
	sees(t, 1, node, files(r))
	before := stored(t, node)
	seen := clone(t, r)
	add(t, r, "2")
	previous := func(name string) http.HandlerFunc { return except(r, name, send(read(t, node.Dir+"/"+name))) }

	renewed := clone(t, r)
	require.NoError(t, renewed.Refresh(release.RefreshOptions{Root: true}))
	root, err := metadata.Root().FromFile(renewed.Dir + "/root.json")
	require.NoError(t, err)
	root.Signatures = root.Signatures[:1]
	underSigned, err := root.ToBytes(false)
	require.NoError(t, err)
	root.Signatures = append(root.Signatures, root.Signatures[0])
	signedTwice, err := root.ToBytes(false)
	require.NoError(t, err)
	altered := bytes.Replace(read(t, r.Dir+"/"+tufclient.TimestampFile), []byte(`"expires": "2`), []byte(`"expires": "3`), 1)

	for name, c := range map[string]struct {
		mirror http.HandlerFunc
		want   string
		now    time.Time
		stall  time.Duration
	}{
		"expired":           {mirror: files(r), now: time.Now().AddDate(0, 0, 31), want: "timestamp metadata expired on"},
		"frozen":            {mirror: files(seen), now: time.Now().AddDate(0, 0, 31), want: "timestamp metadata expired on"},
		"1970":              {mirror: files(r), now: time.Unix(60, 0), want: "the clock says 1970-01-01"},
		"replayed":          {mirror: files(template), want: "replayed"},
		"replayed root":     {mirror: except(r, "2.root.json", send(node.Root)), want: "replayed"},
		"mixed snapshot":    {mirror: previous("snapshot.json"), want: "snapshot.json does not match"},
		"mixed targets":     {mirror: previous("targets.json"), want: "targets.json does not match"},
		"mixed manifest":    {mirror: previous("manifest.json"), want: "manifest.json does not match"},
		"under-signed":      {mirror: except(r, "2.root.json", send(underSigned)), want: "not signed by enough"},
		"one key twice":     {mirror: except(r, "2.root.json", send(signedTwice)), want: "multiple signatures"},
		"altered":           {mirror: except(r, "timestamp.json", send(altered)), want: "not signed by enough"},
		"endless root":      {mirror: endless, want: "root.json is larger"},
		"endless timestamp": {mirror: except(r, "timestamp.json", endless), want: "timestamp.json is larger"},
		"endless snapshot":  {mirror: except(r, "snapshot.json", endless), want: "snapshot.json is larger"},
		"endless targets":   {mirror: except(r, "targets.json", endless), want: "targets.json is larger"},
		"endless manifest":  {mirror: except(r, "manifest.json", endless), want: "manifest.json is larger"},
		"stalling":          {mirror: hang, stall: 100 * time.Millisecond, want: "stalled for 100ms"},
		"trickling":         {mirror: trickle, stall: 100 * time.Millisecond, want: "stalled for 100ms"},
		"login page":        {mirror: send([]byte("<html>")), want: "not valid TUF metadata"},
		"wrong URL":         {mirror: http.NotFound, want: "timestamp.json: HTTP 404"},
		"root unavailable":  {mirror: except(r, "root.json", status(502)), want: "HTTP 502"},
	} {
		t.Run(name, func(t *testing.T) {
			node := node
			if node.Stall = c.stall; !c.now.IsZero() {
				node.Now = func() time.Time { return c.now }
			}
			rejects(t, c.want, node, c.mirror)
			if !maps.Equal(before, stored(t, node)) {
				t.Error("the stored metadata changed")
			}
		})
	}
	sees(t, 2, node, except(r, "2.root.json", status(403)))
}

func TestNewestMirrorWins(t *testing.T) {
	r, node := clone(t, template), newNode(t)
	add(t, r, "1")
	sees(t, 0, node, except(r, "targets.json", http.NotFound), files(template))
	sees(t, 1, node, files(template), status(500), files(r), files(template))
	rejects(t, "replayed; nor from", node, files(template), http.NotFound)

	var requests atomic.Int32
	sees(t, 1, node, func(w http.ResponseWriter, request *http.Request) { requests.Add(1); files(r)(w, request) })
	if requests.Load() != 2 {
		t.Errorf("%d requests to find that nothing changed", requests.Load())
	}
}

// Without stored metadata, nothing but the comparison of the mirrors refuses the stale one.
func TestNewestMirrorWinsWithoutACache(t *testing.T) {
	r, node := clone(t, template), tufclient.Config{Root: newNode(t).Root}
	add(t, r, "1")
	sees(t, 1, node, files(template), files(r), files(template))
}

// A proxy's copy of these files would hide a withdrawal or a revocation.
func TestOnlyChangingFilesBypassCaches(t *testing.T) {
	sees(t, 0, newNode(t), func(w http.ResponseWriter, r *http.Request) {
		changes := strings.HasSuffix(r.URL.Path, "timestamp.json") || strings.HasSuffix(r.URL.Path, ".root.json")
		if got := r.Header.Get("Cache-Control"); (got == "no-cache") != changes {
			t.Errorf("%s is requested with Cache-Control %q", r.URL.Path, got)
		}
		files(template)(w, r)
	})
}

// The stored roots may hold a revocation.
func TestUnreadableCacheIsNotTakenForAnEmptyOne(t *testing.T) {
	node := newNode(t)
	require.NoError(t, os.WriteFile(node.Dir, nil, 0o644))
	rejects(t, "cannot read stored metadata", node, files(template))
}

func TestUnwritableCacheDoesNotFavorAStaleMirror(t *testing.T) {
	r, node := clone(t, template), newNode(t)
	add(t, r, "1")
	rejects(t, "cannot store metadata", node, files(template), except(r, "manifest.json", func(w http.ResponseWriter, request *http.Request) {
		if err := errors.Join(os.RemoveAll(node.Dir), os.WriteFile(node.Dir, nil, 0o644)); err != nil {
			t.Error(err)
		}
		files(r)(w, request)
	}))
}

func TestReadingStopsAtTheSignedLength(t *testing.T) {
	for _, name := range []string{"snapshot.json", "targets.json", "manifest.json"} {
		rejects(t, name+" is larger", newNode(t), except(template, name, send(make([]byte, 8<<10))))
	}
}

func TestRotations(t *testing.T) {
	r, node := clone(t, template), newNode(t)
	stolen := clone(t, r)
	stolen.Now = func() time.Time { return time.Now().Add(time.Hour) } // versions far ahead
	require.NoError(t, stolen.Refresh(release.RefreshOptions{Targets: true}))
	sees(t, 0, node, files(stolen))

	require.NoError(t, r.RotateWith(release.Roles(), release.Quorum{Keys: 2}, nil))
	require.NoError(t, r.RotateWith([]string{"root"}, release.Quorum{Keys: 1}, nil))
	add(t, r, "1")
	sees(t, 1, node, files(stolen), files(r))

	// The configured root is still the first, and the old root keys can fork the chain.
	require.NoError(t, stolen.Refresh(release.RefreshOptions{Root: true}))
	rejects(t, "not signed by enough", node, files(stolen))

	other := &release.Repository{Dir: t.TempDir(), Keys: quickKeys(t.TempDir(), "secret"), Now: func() time.Time { return time.Now().Add(-time.Hour) }}
	require.NoError(t, other.Init(release.InitOptions{Root: release.Quorum{Keys: 1}}))
	rejects(t, "another repository", node, files(other))
	moved := node
	moved.Root = read(t, other.Dir+"/root.json")
	sees(t, 0, moved, files(other))
	rejects(t, "another repository", moved, files(r))
	rejects(t, "not signed by enough", node, files(stolen))

	for name := range stored(t, node) {
		require.NoError(t, os.Truncate(name, 10))
	}
	sees(t, 1, node, files(r))
}

func TestConfiguration(t *testing.T) {
	root := newNode(t).Root
	null := []byte(`{"signed":{"_type":"root","spec_version":"1.0.31","version":1,"roles":{"root":null}}}`)
	for want, cfg := range map[string]tufclient.Config{
		"no repository URL": {Root: root},
		"must begin with":   {Root: root, URLs: []string{"updates.example.com"}},
		"trusted root":      {URLs: []string{"file:///x"}},
		"must not be null":  {Root: null, URLs: []string{"file:///x"}},
	} {
		_, err := tufclient.New(cfg)
		fails(t, err, want)
	}
	for address, valid := range map[string]bool{
		"https://updates.invalid": true, "ftp://updates.invalid": false, "https:///x": false, "file://host/x": false, "file://": false, "http://[": false,
	} {
		if _, err := tufclient.New(tufclient.Config{Root: root, URLs: []string{address}}); (err == nil) != valid {
			t.Errorf("%s: %v", address, err)
		}
	}
	address := strings.Replace(serve(t, status(500)), "//", "//user:hunter2@", 1) + "/?token=hunter2"
	if _, err := connect(t, tufclient.Config{Root: root, URLs: []string{address}}).Manifest(t.Context()); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("got %v, want an error without the password", err)
	}
}
