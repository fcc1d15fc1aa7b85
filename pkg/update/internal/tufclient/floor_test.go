package tufclient_test

import (
	"bytes"
	"compress/gzip"
	"crypto"
	"crypto/ed25519"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/sigstore/sigstore/pkg/signature"
	"github.com/stretchr/testify/require"
	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// withOwnTimestampKey returns a root for the template repository, and a function that serves the
// repository with a timestamp of some version that expires in some days.
func withOwnTimestampKey(t *testing.T) ([]byte, func(version int64, days int) http.HandlerFunc) {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	signer, err := signature.LoadSigner(private, crypto.Hash(0))
	require.NoError(t, err)
	root, err := metadata.Root().FromFile(template.Dir + "/root.json")
	require.NoError(t, err)
	for _, role := range []string{metadata.ROOT, metadata.TIMESTAMP} {
		key, err := metadata.KeyFromPublicKey(public)
		require.NoError(t, err)
		require.NoError(t, root.Signed.AddKey(key, role))
		root.Signed.Roles[role].Threshold = 1
	}
	root.ClearSignatures()
	_, err = root.Sign(signer)
	require.NoError(t, err)
	trusted, err := root.ToBytes(false)
	require.NoError(t, err)
	return trusted, func(version int64, days int) http.HandlerFunc {
		timestamp, err := metadata.Timestamp().FromFile(template.Dir + "/" + tufclient.TimestampFile)
		require.NoError(t, err)
		timestamp.Signed.Version, timestamp.Signed.Expires = version, time.Now().UTC().AddDate(0, 0, days).Truncate(time.Second)
		timestamp.ClearSignatures()
		_, err = timestamp.Sign(signer)
		require.NoError(t, err)
		data, err := timestamp.ToBytes(false)
		require.NoError(t, err)
		return except(template, "timestamp.json", send(data))
	}
}

// The mirrors differ ONLY in their timestamps, so no other role's floor can stand in.
func TestTimestampHasAFloor(t *testing.T) {
	const day = 24 * time.Hour
	root, mirror := withOwnTimestampKey(t)
	older, seen, newer := mirror(1, 5), mirror(2, 1), mirror(3, 5)
	newNode := func(t *testing.T) tufclient.Config { return tufclient.Config{Root: root, Dir: t.TempDir()} }

	for name, test := range map[string]struct {
		mirrors []http.HandlerFunc
		prepare func(*tufclient.Config)
		refusal string
	}{
		"older":                  {mirrors: []http.HandlerFunc{older}, refusal: "timestamp.json is older"},
		"same":                   {mirrors: []http.HandlerFunc{seen}},
		"newer":                  {mirrors: []http.HandlerFunc{newer}},
		"older, then the same":   {mirrors: []http.HandlerFunc{older, seen}},
		"older on every mirror":  {mirrors: []http.HandlerFunc{older, older}, refusal: "timestamp.json is older"},
		"older, floor expired":   {mirrors: []http.HandlerFunc{older}, prepare: func(c *tufclient.Config) { c.Now = func() time.Time { return time.Now().Add(3 * day) } }, refusal: "timestamp.json is older"},
		"older, on another node": {mirrors: []http.HandlerFunc{older}, prepare: func(c *tufclient.Config) { c.Dir = t.TempDir() }},
	} {
		t.Run(name, func(t *testing.T) {
			node := newNode(t)
			sees(t, 0, node, seen)
			if test.prepare != nil {
				test.prepare(&node)
			}
			if test.refusal != "" {
				rejects(t, test.refusal, node, test.mirrors...)
			} else {
				sees(t, 0, node, test.mirrors...)
			}
		})
	}

	t.Run("the floor rises", func(t *testing.T) {
		node := newNode(t)
		sees(t, 0, node, seen)
		sees(t, 0, node, newer)
		rejects(t, "timestamp.json is older", node, seen)
	})
}

// The online keys alone can sign a newer snapshot that lists older releases.
func TestTargetsHaveAFloor(t *testing.T) {
	r, stale, node := clone(t, template), clone(t, template), newNode(t)
	add(t, r, "1")
	sees(t, 1, node, files(r))
	stale.Now = func() time.Time { return time.Now().Add(time.Hour) }
	require.NoError(t, stale.Refresh(release.RefreshOptions{}))
	rejects(t, "snapshot.json is older", node, files(stale))
}

func TestTimestampCannotOutliveTheRoot(t *testing.T) {
	const days = 100 * 365
	root, mirror := withOwnTimestampKey(t)
	node := tufclient.Config{Root: root, Dir: t.TempDir(), Now: func() time.Time { return time.Now().AddDate(0, 0, days-1) }}
	rejects(t, "root metadata expired on", node, mirror(1, days))
}

func TestMetadataStoredWithGzip(t *testing.T) {
	packed := func(contents func(name string) ([]byte, error)) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			data, err := contents(r.URL.Path)
			if err != nil {
				http.NotFound(w, r)
				return
			}
			var body bytes.Buffer
			z := gzip.NewWriter(&body)
			_, _ = z.Write(data)
			_ = z.Close()
			w.Header().Set("Content-Encoding", "gzip")
			_, _ = w.Write(body.Bytes())
		}
	}
	node := newNode(t)
	node.HTTP = &http.Client{Transport: &http.Transport{DisableCompression: true}} // as the updater's
	sees(t, 0, node, packed(func(name string) ([]byte, error) { return os.ReadFile(template.Dir + name) }))
	rejects(t, "is larger", node, packed(func(string) ([]byte, error) { return make([]byte, 8<<20), nil }))
	rejects(t, "gzip: invalid header", node, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		_, _ = w.Write([]byte("this is not compressed"))
	})
}

// The cached roots are followed to the last, also if a mirror no longer serves them.
func TestAMirrorCannotHideALaterRoot(t *testing.T) {
	r, node := clone(t, template), newNode(t)
	require.NoError(t, r.Refresh(release.RefreshOptions{Root: true}))
	stolen := clone(t, r)
	require.NoError(t, r.RotateWith([]string{"timestamp"}, release.Quorum{}, nil))
	sees(t, 0, node, files(r))
	require.NoError(t, os.Remove(stolen.Dir+"/"+tufclient.MetadataFile("root", 2)))
	rejects(t, "not signed by enough", node, files(stolen))
}
