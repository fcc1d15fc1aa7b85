//go:build !client

package gitsync

import (
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/sops"
)

const container = "[Container]\nImage=docker.io/library/web\n"

func ofSOPS(t *testing.T, name string) string {
	text, err := os.ReadFile("../../model/sops/testdata/" + name)
	require.NoError(t, err)
	return string(text)
}

func (s *site) setKey(value string) {
	_, err := secret.Set(s.t.Context(), s.operator, "key", time.Now(), func(key *secret.Secret) error { key.Value = []byte(value); return nil })
	require.NoError(s.t, err)
	synctest.Sleep(2 * interval)
}

func (s *site) decryptedFiles() map[string]secret.Secret {
	all, err := keys.Secrets.List(s.t.Context(), s.operator)
	require.NoError(s.t, err)
	maps.DeleteFunc(all, func(name string, _ secret.Secret) bool { return !strings.HasPrefix(name, sops.SecretPrefix) })
	return all
}

func TestACommitsCiphertextBecomesASecretWhileItIsNeeded(t *testing.T) {
	key, encrypted := ofSOPS(t, "keys"), ofSOPS(t, "app.env")
	other, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	files := map[string]string{"a.bu": config("a", "1"), "web/web.container": container + "EnvironmentFile=web.env\n", "web/web.env": encrypted}
	onSite(t, files, func(t *testing.T, s *site) {
		s.requireTable("a c1 applied", "web c1 invalid")
		require.Contains(t, fmt.Sprint(s.snapshot().Dossiers), "--sops-key")
		s.setKey(key)
		s.follow(func(settings *gitsource.Settings) { settings.SOPSKey = "key" })
		synctest.Sleep(interval)
		s.requireTable("a c1 applied", "web c1 applied")
		require.Len(t, s.decryptedFiles(), 1)
		for name, file := range s.decryptedFiles() {
			require.Contains(t, string(file.Value), "PASSWORD=tulip-4471\n")
			require.Contains(t, string(s.texts["web"]), name)
		}

		s.setKey(other.String())
		s.requireTable("a c1 applied", "web c1 invalid")
		s.setKey(key)
		s.requireTable("a c1 applied", "web c1 applied")

		for i := range 4 {
			s.push(map[string]string{"web/web.env": fmt.Sprintf("#%d\n%s", i, encrypted)})
			require.Len(t, s.decryptedFiles(), min(i+2, 3), "those of the last three revisions")
		}
		s.push(map[string]string{"web/web.container": "", "web/web.env": ""})
		require.False(t, s.has("web"))
		require.Empty(t, s.decryptedFiles())
	})
}

func TestUnusedFilesLeaveWithoutConsentUnlessAnotherGroupReadsThem(t *testing.T) {
	files := map[string]string{"blog/blog.container": container + "EnvironmentFile=shared.env\n"}
	onSite(t, files, func(t *testing.T, s *site) {
		s.setByHand("web", `{"ignition": {"version": "3.4.0"}, "storage": {"files": [
			{"path": "/etc/containers/systemd/NOTES.md", "contents": {"source": "data:,"}},
			{"path": "/etc/containers/systemd/shared.env", "contents": {"source": "data:,"}}]}}`)
		s.push(map[string]string{"web/web.container": container, "web/NOTES.md": "notes", "web/shared.env": "A=1"})
		s.requireTable("blog c1 applied", "web c2 applied")
		require.Contains(t, string(s.texts["web"]), "shared.env")
		require.NotContains(t, string(s.texts["web"]), "NOTES.md")
	})
}

func TestAUnitThatHasThePlaintextNeverGetsTheCiphertext(t *testing.T) {
	onSite(t, map[string]string{"a.bu": config("a", "1")}, func(t *testing.T, s *site) {
		s.setKey(ofSOPS(t, "keys"))
		s.follow(func(settings *gitsource.Settings) { settings.SOPSKey = "key" })
		s.push(map[string]string{"web/web.container": container + "Volume=./key.bin:/key\n", "web/key.bin": ofSOPS(t, "key.bin")})
		s.requireTable("a c1 applied", "web c2 applied")
		s.follow(func(settings *gitsource.Settings) { settings.SOPSKey = "" })
		s.push(nil)
		require.Contains(t, s.snapshot().Dossiers["web"].Error, "key.bin: it is encrypted")
		require.Contains(t, string(s.texts["web"]), sops.SecretPrefix)
	})
}
