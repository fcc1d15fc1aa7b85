package codec_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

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

// Each release's reader has made its testdata/RELEASE/service-*.json from the keys of testdata/services.yaml that it knew.

func storedService(t *testing.T, name string) (project.Service, string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", name))
	require.NoError(t, err)
	s, err := project.ParseService(project.Pack(text))
	require.NoError(t, err, name)
	return s, string(text)
}

// 0.9.0 has computed testdata/service-digests.txt. A service's ID is a hash of its bytes, and nodes compare its Summary.
func TestAStoredServiceKeepsItsBytesAndItsDigests(t *testing.T) {
	sum := func(value any) string {
		text, err := json.Marshal(value)
		require.NoError(t, err)
		return fmt.Sprintf("%.8x", sha256.Sum256(text))
	}
	lines, err := os.ReadFile("testdata/service-digests.txt")
	require.NoError(t, err)
	require.NotEmpty(t, lines)
	for line := range strings.Lines(string(lines)) {
		name, _, _ := strings.Cut(line, " ")
		s, stored := storedService(t, name)
		confined, _ := s.Confined(1 << 30)
		withoutBackups := s.WithBackupOf(project.Service{})
		want := strings.Fields(line)
		got := []string{name, s.Summary().Digest, sum(s.Summary()), sum(s.Outlined()), sum(s.Stop()), sum(s.Start()), sum(confined), sum(withoutBackups)}
		if s.IsStopped() { // 0.9.0 left the backup, with its password, in the record of the stop
			require.Nil(t, withoutBackups.Start().DeclaredTasks.Backup, name)
			want, got = want[:len(want)-1], got[:len(got)-1]
		}
		require.Equal(t, want, got)

		again, err := json.Marshal(s)
		require.NoError(t, err)
		require.Equal(t, stored, string(again))
		require.Empty(t, s.Unknown, name)
		for key := range s.Definition {
			require.NotContains(t, key, "corebox", name)
		}
	}
}

func TestTheSettingsOfAStoredServiceAreFields(t *testing.T) {
	app, _ := storedService(t, "0.9.0/service-app.json")
	require.Equal(t, "daily", app.AutoUpdate)
	require.Equal(t, project.EgressSettings{Metadata: true}, app.EgressSettings)
	require.Equal(t, "made-up-password", string(app.Password))
	require.Equal(t, "shop.example.com/api", app.Routes[1].Name())
	public, err := json.Marshal(app.Routes)
	require.NoError(t, err)
	require.NotContains(t, string(public), "password")

	job, _ := storedService(t, "0.7.0/service-job.json")
	require.Equal(t, 10*time.Minute, job.DeclaredTasks.Job.Timeout)
	require.Equal(t, []string{"/cache"}, job.DeclaredTasks.BackupOptions.Exclude)

	db, _ := storedService(t, "0.6.0/service-db-stopped.json")
	require.Equal(t, map[string]project.Owner{"project/owned": {UID: 70, GID: 70, Perm: 0o640}}, db.Owners)
	require.Empty(t, db.DeclaredTasks.Backup.Schedule)
	require.Equal(t, "daily", db.BeforeStop.Tasks.Backup.Schedule)

	outline, _ := storedService(t, "0.9.0/service-db-outlined.json")
	whole, _ := storedService(t, "0.9.0/service-db-stopped.json")
	require.True(t, outline.IsStopped())
	require.Equal(t, whole.Summary(), outline.Summary())
}
