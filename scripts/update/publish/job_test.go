//go:build full

package main

import (
	"io"
	"log"
	"maps"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// TestJobInARegistry has what TestChannel lacks: two platforms, a remote destination, a delay and
// pruning. Small slots stand in for the builds.
func TestJobInARegistry(t *testing.T) {
	r, keys := inCheckout(t), t.TempDir()
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	for name, value := range map[string]string{
		"URL": "oci+" + server.URL + "/corebox", "PLATFORMS": "x86-64/default x86-64/metal", "SECURE_BOOT": "no",
		"KEYS": keys, "COREBOX_RELEASE_PASSPHRASE_ROOT": "the owner's",
	} {
		t.Setenv(name, value)
	}
	require.NoError(t, r.setUp())
	t.Setenv(keysVariable, contentOf(t, keys+"/publish.secret"))
	j, err := r.newJob()
	require.NoError(t, err)
	j.settings.Keep = 1

	build := func(version string) {
		for _, variant := range []string{"", "VARIANT_ID=metal\n"} {
			slot := payloadtest.SlotWith(t, version, nil, payloadtest.Extras{OSRelease: variant})
			require.NoError(t, j.at(func(release.Summary) error {
				_, err := j.signer.Add(t.Context(), slot, release.AddOptions{Schedule: release.Schedule{Channels: []string{beta}}, Deltas: 1})
				return err
			}))
		}
	}
	finish := func(want string) {
		t.Helper()
		require.NoError(t, j.promote())
		require.NoError(t, j.prune())
		m, err := release.Verify(t.Context(), j.settings.URL, release.VerifyOptions{Root: j.settings.Root})
		require.NoError(t, err)
		for _, platform := range j.settings.Platforms {
			var got []string
			for _, r := range m.For(platform).Releases {
				got = append(got, r.Image.Version+":"+strings.Join(slices.Sorted(maps.Keys(r.Channels)), ","))
			}
			if strings.Join(got, " ") != want {
				t.Fatalf("%s has %s, want %s", platform, got, want)
			}
		}
	}
	build("1")
	finish("1:beta,stable")
	build("2")
	build("3")
	finish("1:beta,stable 2:beta 3:beta")
	j.settings.PromoteAfter = "0s"
	finish("1:beta,stable 3:beta,stable") // 1 is for the nodes that the waves have not reached

	build("4")
	require.NoError(t, j.at(func(release.Summary) error { return j.signer.Pause("3") }))
	fails(t, j.promote(), "is paused")
	require.NoError(t, j.at(func(release.Summary) error { return j.signer.Resume("3") }))
	j.settings.Waves = ""
	finish("4:beta,stable")
}
