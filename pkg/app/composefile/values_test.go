package composefile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestValuesAreHiddenHoweverAServiceGetsThem(t *testing.T) {
	services, _, err := read(t, map[string]string{
		"compose.yaml": `
include: [queue/compose.yaml]
services:
  web: {image: a, volumes: ["./conf:/conf:ro"]}
  db: {image: a, env_file: conf/production, secrets: [key]}
secrets: {key: {file: conf/key}}`,
		"conf/production": "A=of-env-file\n", "conf/key": "of-a-secret\n", "conf/other": "B=public\n",
		"queue/compose.yaml": "services: {queue: {image: a, environment: [QUEUE_PASSWORD, C=public]}}", "queue/.env": "QUEUE_PASSWORD=of-the-include",
	})
	require.NoError(t, err)
	equal(t, "web", services["web"].Hidden, "of-a-secret", "of-env-file")
	equal(t, "queue", services["queue"].Hidden, "of-the-include")
}

func TestAMistakeInAnEnvironmentFileShowsNoValue(t *testing.T) {
	for _, name := range []string{".env", "web.env"} {
		for line, want := range map[string]string{`A="canary`: "unterminated", "A!=canary": "line 1: unexpected character", "A=canary${": "Invalid template"} {
			dir := t.TempDir()
			file := filepath.Join(dir, "compose.yaml")
			require.NoError(t, os.WriteFile(file, []byte("services: {web: {image: a, env_file: "+name+"}}"), 0o600))
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(line+"\n"), 0o600))
			r := testReader(t, project.LoadRequest{Files: []string{file}})
			got := Load(t.Context(), r.docker, r.request, nil).Failure
			if !strings.Contains(got, name) || !strings.Contains(got, want) || strings.Contains(got, "canary") {
				t.Errorf("%s in %s: %s", line, name, got)
			}
		}
	}
}

func TestARefusalShowsNamesAndNoSecrets(t *testing.T) {
	const site = `x-corebox: {https: "${VALUE}:80"}`
	for _, c := range []struct{ keys, value, want string }{
		{site, "*.Example.com", "*.example.com"},
		{site, "a.example.com,b.example.com", "a.example.com,b.example.com"},
		{site, "Plum-Otter-47", "[redacted]"},
		{site, "plum-otter@example.com", "[redacted]"},
		{`volumes: [{type: bind, source: "${VALUE}", target: /a, bind: {create_host_path: false}}]`, "./not/there", "./not/there"},
		{`runtime: "${VALUE}"`, "plum-otter-47", "[redacted]"},
	} {
		t.Setenv("VALUE", c.value)
		file := filepath.Join(t.TempDir(), "compose.yaml")
		require.NoError(t, os.WriteFile(file, []byte("services: {web: {image: a, "+c.keys+"}}"), 0o600))
		r := testReader(t, project.LoadRequest{Files: []string{file}})
		require.Contains(t, Load(t.Context(), r.docker, r.request, nil).Failure, c.want)
	}
}

func TestANodeHidesNoPortAndNoSite(t *testing.T) {
	services, _, err := read(t, map[string]string{
		"compose.yaml": `services: {web: {image: a, env_file: .env, ports: ["$OUT:$IN"], volumes: ["$DIR:/a:ro"], x-corebox: {https: "a.example:$PORT"}}}`,
		".env":         "PORT=8080\nOUT=2222\nIN=2200\nDIR=/srv/media\nURL=https://a.example\nPIN=4711\nHOOK=https://a.example/token\n",
	})
	require.NoError(t, err)
	equal(t, "hidden", project.HiddenOf("shop", services["web"]), "4711", "https://a.example/token")
}
