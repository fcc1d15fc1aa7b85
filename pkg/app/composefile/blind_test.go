package composefile

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func requestFor(t *testing.T, checkout project.Checkout, files map[string]string) project.LoadRequest {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return project.LoadRequest{Group: "shop", Files: []string{filepath.Join(dir, "compose.yaml")}, Checkout: &checkout, IsOffline: true}
}

func loadOffline(t *testing.T, request project.LoadRequest) project.Loaded {
	t.Helper()
	return Load(t.Context(), testReader(t, request).docker, request, io.Discard)
}

func TestACheckListsWhatOnlyTheClusterKnows(t *testing.T) {
	for service, want := range map[string]string{
		"env_file: db.env": "db.env is not in the directory, so the cluster needs the secret shop.db.env",
		"volumes: ['${MEDIA}:/media'], ports: ['$PORT:80']":   "MEDIA is not set, so the cluster needs it in the secret shop.env; the variable PORT",
		"environment: {A: '${TOKEN:?}', B: '${B:-}', C: $$C}": "the variable TOKEN is not set",
		"init: '${INIT}'":   "the rest of the project cannot be checked",
		"env_file: app.env": "the variable PASSWORD is not set, so the cluster needs it in the secret shop.app.env",
	} {
		files := map[string]string{"compose.yaml": "services: {web: {image: web, " + service + "}}", "app.env": "URL=db://${PASSWORD}"}
		loaded := loadOffline(t, requestFor(t, project.Checkout{IsBlind: true}, files))
		assert.NoError(t, loaded.Err(), service)
		assert.Contains(t, strings.Join(loaded.Unknown, "; "), want, service)
		assert.NotRegexp(t, "variable [BC] ", loaded.Unknown, service)
	}
	ofSecret := map[string]string{"compose.yaml": "services: {web: {image: web, secrets: [key]}}\nsecrets: {key: {environment: KEY}}"}
	loaded := loadOffline(t, requestFor(t, project.Checkout{IsBlind: true}, ofSecret))
	require.NoError(t, loaded.Err())
	require.Contains(t, strings.Join(loaded.Unknown, "; "), "the variable KEY is not set")
	typo := map[string]string{"compose.yaml": "services:\n  web:\n    image: web:${TAG}\n    portz: []\n"}
	require.Equal(t, 4, loadOffline(t, requestFor(t, project.Checkout{IsBlind: true}, typo)).Line)
}

func TestADirectoryTakesTheShellsVariablesBeforeTheSecrets(t *testing.T) {
	t.Setenv("A", "shell")
	files := map[string]string{"compose.yaml": "services: {web: {image: web, environment: {ALL: '$A $B $C'}}}", ".env": "A=file\nB=file\nC=file"}
	loaded := loadOffline(t, requestFor(t, project.Checkout{Secrets: map[string][]byte{"shop.env": []byte("A=secret\nB=secret")}}, files))
	require.NoError(t, loaded.Err())
	require.Equal(t, "shell secret file", loaded.Services[0].Environment()["ALL"])

	delete(files, ".env")
	require.ErrorContains(t, loadOffline(t, requestFor(t, project.Checkout{}, files)).Err(), "the variable B is not set")
}

func TestOnlyAProjectsOwnFilesNameItInADirectory(t *testing.T) {
	t.Setenv("COMPOSE_PROJECT_NAME", "shell")
	nameOf := func(compose, env string) (name string) {
		request := requestFor(t, project.Checkout{}, map[string]string{"compose.yaml": compose + "services: {web: {image: web}}", ".env": env})
		request.Identify = true
		if id := loadOffline(t, request).Identity; id.IsNamed {
			name = id.Name
		}
		return name
	}
	require.Empty(t, nameOf("", ""))
	require.Equal(t, "blog", nameOf("name: blog\n", ""))
	require.Equal(t, "wiki", nameOf("name: blog\n", "COMPOSE_PROJECT_NAME=wiki"))
}
