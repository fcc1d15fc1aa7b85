package release

import (
	"errors"
	"io"
	"log"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	ociremote "github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// inRegistry returns the location of a copy of the template, and a publisher for it.
func inRegistry(t *testing.T) (string, *Repository) {
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	t.Cleanup(server.Close)
	location, r := "oci+"+server.URL+"/corebox/updates", clone(t, template)
	r.Guarded = true
	require.NoError(t, r.At(t.Context(), location, func() error { return second(r.Mirror(t.Context(), template.Dir, MirrorOptions{})) }))
	return location, r
}

func verifiedAt(t *testing.T, location string) manifest.Manifest {
	t.Helper()
	root, err := FirstRoot(template.Dir)
	require.NoError(t, err)
	m, err := Verify(t.Context(), location, VerifyOptions{Root: root})
	require.NoError(t, err)
	return m
}

func addAt(t *testing.T, r *Repository, location, version string) error {
	files := t.TempDir()
	require.NoError(t, os.WriteFile(files+"/corebox-"+version+".iso", []byte(version), 0o644))
	return r.At(t.Context(), location, func() error {
		return second(r.Add(t.Context(), slot(t, version), AddOptions{Schedule: on("stable"), Deltas: 1, Files: files}))
	})
}

func TestInterruptedUploadsCanBeRepeated(t *testing.T) {
	location, r := inRegistry(t)
	require.NoError(t, addAt(t, r, location, "1"))
	errCut := errors.New("cut")
	for limit := 0; ; limit++ {
		writes := 0
		r.beforeWrite = func(string) error {
			writes++
			if writes > limit {
				return errCut
			}
			return nil
		}
		err := addAt(t, r, location, "2")
		releases := verifiedAt(t, location).Releases
		if err == nil && len(releases) == 2 && len(releases[1].Payloads) == 2 && len(releases[1].Files) == 3 && limit > 5 {
			break
		}
		if !errors.Is(err, errCut) || len(releases) != 1 {
			t.Fatalf("after %d writes: %v, %+v", limit, err, releases)
		}
	}
}

func TestAnotherPublishersChangeIsKept(t *testing.T) {
	location, r := inRegistry(t)
	require.NoError(t, addAt(t, r, location, "1"))
	other := clone(t, template)
	r.beforeWrite = func(string) error {
		r.beforeWrite = nil
		return other.At(t.Context(), location, func() error { return other.Withdraw("1", "broken") })
	}
	require.NoError(t, addAt(t, r, location, "2"))
	if releases := verifiedAt(t, location).Releases; releases[0].Withdrawn == "" || len(releases) != 2 {
		t.Errorf("the registry has %+v", releases)
	}
}

func TestPruningARegistry(t *testing.T) {
	location, r := inRegistry(t)
	for _, version := range []string{"1", "2"} {
		require.NoError(t, addAt(t, r, location, version))
	}
	prune := func() (removed Removed, names string) {
		require.NoError(t, r.At(t.Context(), location, func() (err error) {
			removed, err = r.Prune(PruneOptions{Keep: 1})
			return err
		}))
		require.NoError(t, r.At(t.Context(), location, func() error {
			for name := range r.remote.listed {
				names += name + " "
			}
			return nil
		}))
		return removed, names
	}
	if removed, names := prune(); len(removed.Releases) != 1 || strings.Contains(names, "targets/1/") || strings.Contains(names, "corebox-1.iso") || !strings.Contains(names, "corebox-2.iso") {
		t.Errorf("the registry has %s", names)
	}
	verifiedAt(t, location)
}

func TestWrongDestinations(t *testing.T) {
	location, r := inRegistry(t)
	host := strings.TrimPrefix(location, "oci+http://")
	tag, err := name.NewTag(host+":image", name.Insecure)
	require.NoError(t, err)
	require.NoError(t, ociremote.Write(tag, empty.Image))
	for location, want := range map[string]string{
		location + ":image":           "something else than an update repository",
		location + ":empty":           "cannot find a repository in " + location + ":empty",
		"oci://" + host:               "needs oci+http://",
		"oci://user:secret@localhost": "write it like oci://",
		"https://user:secret@host":    "name a directory",
		"s3://user:secret@bucket":     "credentials do not belong",
	} {
		err := r.At(t.Context(), location, func() error { return r.Refresh(RefreshOptions{}) })
		fails(t, err, want)
		if strings.Contains(err.Error(), "secret") {
			t.Errorf("the error has the password: %v", err)
		}
	}
}
