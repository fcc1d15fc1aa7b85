package codec_test

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func storedBy[T any](t *testing.T, release, name string) T {
	t.Helper()
	text, err := os.ReadFile("testdata/" + release + "/" + name + ".json")
	require.NoError(t, err)
	return decoded[T](t, string(text))
}

func TestTheConsentsOfEachReleaseMeanTheSame(t *testing.T) {
	for _, release := range []string{"0.6.0", "0.7.0", "0.8.0", "0.9.0"} {
		m := storedBy[project.Manifest](t, release, "manifest-consents")
		require.Equal(t, project.Consent{EmptyVolumes: true, KeepFiles: true, Adopt: "old", Revision: 7}, m.Services[0].Consent, release)
		require.Equal(t, project.Consent{ReplaceFiles: true, Adopt: "old", Revision: 7}, m.Services[2].Consent, release)
		require.True(t, m.Services[1].IsSkipped, release)
		require.Len(t, m.DataNodes, 2, release)
	}
	m := storedBy[project.Manifest](t, "0.5.0", "manifest-consents")
	require.Equal(t, project.Consent{ReplaceFiles: true, Revision: 7}, m.Services[2].Consent)
}

// Releases 0.7.0 and 0.8.0 have added three overrides to Arriving.
func TestOnlyTheExactConsentOfArrivingDataCounts(t *testing.T) {
	want := project.Consent{Arriving: true, ShareData: true, Revision: 8}
	for _, release := range []string{"0.7.0", "0.8.0", "0.9.0"} {
		require.Equal(t, want, storedBy[project.Manifest](t, release, "manifest-arriving").Services[0].Consent, release)
		require.Equal(t, want, storedBy[project.Assignment](t, release, "assignment-db").Services[0].Consent, release)
	}
}

// Release 0.9.0 refuses a manifest with any other key, and so could not run the application.
func TestAManifestHasNoNewKey(t *testing.T) {
	const known = "compose source services homes name constraints home node machine after once part private balanced blobs"
	const converted = "consent skipped original"
	for _, kind := range []reflect.Type{reflect.TypeFor[project.Manifest](), reflect.TypeFor[project.Entry](), reflect.TypeFor[project.Placement](), reflect.TypeFor[project.DataNode]()} {
		for field := range kind.Fields() {
			key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			isKnown := slices.Contains(strings.Fields(known+" "+converted), key)
			require.True(t, isKnown || field.Anonymous || field.Name == "Unknown", "store %s.%s in project.Terms; see ADR 243", kind, field.Name)
		}
	}
}
