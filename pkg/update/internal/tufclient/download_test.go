package tufclient_test

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

func download(ctx context.Context, c *tufclient.Client, p manifest.Payload, offset int64) ([]byte, error) {
	body, err := c.Open(ctx, p, offset)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(body)
	return data, errors.Join(err, body.Close())
}

func TestDownload(t *testing.T) {
	r, node := clone(t, template), newNode(t)
	p := add(t, r, "1")
	data := read(t, r.Dir+"/"+tufclient.TargetFile(p.Path, p.Info.SHA256))
	gets := func(t *testing.T, c *tufclient.Client, offset int64, want []byte) {
		t.Helper()
		if got, err := download(t.Context(), c, p, offset); err != nil || !bytes.Equal(got, want[offset:]) {
			t.Fatalf("from %d: got %d bytes, %v", offset, len(got), err)
		}
	}
	ranged := func(content []byte) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
		}
	}
	resumes := func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Range"); got != "bytes=50000-" {
			t.Errorf("resumed with Range %q", got)
		}
		ranged(data)(w, r)
	}
	for name, mirrors := range map[string][]http.HandlerFunc{
		"Range":    {files(r)},
		"no Range": {send(data)},
		"endless":  {func(w http.ResponseWriter, r *http.Request) { send(data)(w, r); endless(w, r) }},
		"failover": {files(template), ranged(data[1:]), send(data[:50_000]), resumes},
	} {
		t.Run(name, func(t *testing.T) {
			for _, offset := range []int64{0, 12345, p.Info.Size} {
				gets(t, connect(t, node, mirrors...), offset, data)
			}
		})
	}
	t.Run("errors", func(t *testing.T) {
		for want, mirror := range map[string]http.HandlerFunc{
			"truncated or corrupt":      ranged(data[:5000]),
			"interrupted at byte 50000": send(data[:50_000]),
			"sends the range":           status(http.StatusPartialContent),
			`the range "bytes 5-`: func(w http.ResponseWriter, r *http.Request) {
				r.Header.Set("Range", "bytes=5-")
				ranged(data)(w, r)
			},
		} {
			_, err := download(t.Context(), connect(t, node, mirror), p, 1)
			fails(t, err, want)
		}
		_, err := download(t.Context(), connect(t, tufclient.Config{Root: node.Root, Stall: 100 * time.Millisecond}, trickle), p, 0)
		fails(t, err, "stalled")
	})
	t.Run("NextMirror", func(t *testing.T) {
		corrupt := make([]byte, len(data))
		c := connect(t, node, http.NotFound, send(corrupt), send(data))
		gets(t, c, 0, corrupt)
		c.NextMirror()
		gets(t, c, 0, data)
		gets(t, c, 0, data)
	})
	t.Run("rate limit", func(t *testing.T) {
		start := time.Now()
		gets(t, connect(t, tufclient.Config{Root: node.Root, RateLimit: 200_000}, files(r)), 0, data)
		if took := time.Since(start); took < 300*time.Millisecond {
			t.Errorf("100 KB at 200 KB/s took %v", took)
		}
	})
	t.Run("canceled", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		c := connect(t, node, func(w http.ResponseWriter, r *http.Request) { cancel(); hang(w, r) })
		if _, err := download(ctx, c, p, 0); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
	})
}

func withoutPayload(t *testing.T, bundle []byte) []byte {
	var shorter bytes.Buffer
	from, to := tar.NewReader(bytes.NewReader(bundle)), tar.NewWriter(&shorter)
	for header, err := from.Next(); err == nil; header, err = from.Next() {
		if strings.HasSuffix(header.Name, ".payload") {
			continue
		}
		require.NoError(t, to.WriteHeader(header))
		_, err := io.Copy(to, from)
		require.NoError(t, err)
	}
	require.NoError(t, to.Close())
	return shorter.Bytes()
}

func TestRepositoryInADirectory(t *testing.T) {
	r, node := clone(t, template), newNode(t)
	p := add(t, r, "1")
	node.URLs = []string{"file://" + r.Dir}
	sees(t, 1, node)
	c, file := connect(t, node), r.Dir+"/"+tufclient.TargetFile(p.Path, p.Info.SHA256)
	if got, err := download(t.Context(), c, p, 7); err != nil || !bytes.Equal(got, read(t, file)[7:]) {
		t.Errorf("got %d bytes, %v", len(got), err)
	}
	require.NoError(t, os.Truncate(file, 100))
	for offset, want := range map[int64]string{0: "truncated or corrupt", -1: "from byte -1", p.Info.Size + 1: "from byte"} {
		_, err := c.Open(t.Context(), p, offset)
		fails(t, err, want)
	}
}

func TestBundleWithADelta(t *testing.T) {
	r, node, file := clone(t, template), newNode(t), t.TempDir()+"/bundle"
	add(t, r, "1")
	added, err := r.Add(t.Context(), payloadtest.Slot(t, "2", nil), release.AddOptions{Deltas: 1})
	require.NoError(t, err)
	delta := added.Payloads[1]
	_, err = r.BundleFrom(delta.From, "2", file)
	require.NoError(t, err)
	for _, running := range []string{"", added.Image.RootHash, delta.From} {
		node.DeltaFrom = running
		c, err := tufclient.OpenBundle(file, node)
		require.NoError(t, err)
		m, err := c.Manifest(t.Context())
		require.NoError(t, c.Close())
		if running != delta.From {
			fails(t, err, "holds 0 signed payloads")
			continue
		}
		require.NoError(t, err)
		require.Equal(t, []manifest.Payload{delta}, m.Releases[1].Payloads)
	}
}

func TestBundle(t *testing.T) {
	r, node, file := clone(t, template), newNode(t), t.TempDir()+"/bundle"
	add(t, r, "1")
	p := add(t, r, "2")
	require.NoError(t, r.RotateWith([]string{"targets"}, release.Quorum{}, nil))
	_, err := r.Bundle("2", file)
	require.NoError(t, err)
	whole := read(t, file)
	open := func(content []byte, now time.Time) (manifest.Manifest, error) {
		require.NoError(t, os.WriteFile(file, content, 0o644))
		c, err := tufclient.OpenBundle(file, tufclient.Config{Root: node.Root, Dir: node.Dir, Now: func() time.Time { return now }})
		if err != nil {
			return manifest.Manifest{}, err
		}
		defer func() { require.NoError(t, c.Close()) }()
		if got, err := download(t.Context(), c, p, 7); err != nil || !bytes.Equal(got, read(t, r.Dir+"/"+tufclient.TargetFile(p.Path, p.Info.SHA256))[7:]) {
			t.Errorf("got %d bytes, %v", len(got), err)
		}
		return c.Manifest(t.Context())
	}
	now := time.Now()
	m, err := open(whole, now.AddDate(0, 6, 0))
	if err != nil || len(m.Releases) != 2 || len(m.Releases[0].Payloads) != 0 || m.Releases[1].Payloads[0] != p {
		t.Fatal(m, err)
	}
	for _, c := range []struct {
		content []byte
		now     time.Time
		want    string
	}{
		{whole, now.AddDate(2, 0, 0), "targets metadata expired"},
		{whole, now.AddDate(100, 0, 0), "root metadata expired"},
		{whole, time.Unix(0, 0), "set the clock"},
		{whole[:len(whole)-5000], now, "truncated"},
		{nil, now, "no metadata"},
		{regexp.MustCompile(`("_type": ?"target)s`).ReplaceAll(whole, []byte("${1}z")), now, "targetz"},
		{bytes.Replace(whole, []byte(`"version":"2"`), []byte(`"version":"3"`), 1), now, "does not match"},
		{bytes.Replace(whole, []byte(`"1/full`), []byte(`"3/full`), 1), now, "not signed by enough"},
	} {
		_, err := open(c.content, c.now)
		fails(t, err, c.want)
	}

	require.NoError(t, os.WriteFile(file, withoutPayload(t, whole), 0o644))
	incomplete, err := tufclient.OpenBundle(file, node)
	require.NoError(t, err)
	_, err = incomplete.Manifest(t.Context())
	fails(t, err, "holds 0 signed payloads")
	require.NoError(t, incomplete.Close())
	_, err = tufclient.OpenBundle(t.TempDir(), node)
	fails(t, err, "not a regular file")

	require.NoError(t, r.Withdraw("2", "broken"))
	sees(t, 2, node, files(r))
	if m, err := open(whole, now); err != nil || m.Releases[1].Withdrawn != "broken" {
		t.Errorf("an old bundle hides a known withdrawal: %v", err)
	}
	require.NoError(t, r.RotateWith([]string{"targets"}, release.Quorum{}, nil))
	sees(t, 2, node, files(r))
	_, err = open(whole, now)
	fails(t, err, "revoked")
}
