package composefile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAMisplacedExtensionIsRefused(t *testing.T) {
	const web, settings = "services: {web: {image: a}}\n", "x-corebox: {selector: role=db}"
	for where, text := range map[string]string{
		"volumes.data.x-corebox":                  web + "volumes: {data: {" + settings + "}}",
		"networks.default.x-corebx":               web + "networks: {default: {x-corebx: {}}}",
		"services.web.deploy.placement.x-corebox": "services: {web: {image: a, deploy: {placement: {" + settings + "}}}}",
		"services.web.labels.x-corebox":           "services: {web: {image: a, labels: {x-corebox: standby}}}",
		"services.web.healthcheck.x-corebox":      "x-all: &all {" + settings + "}\nservices: {web: {image: a, healthcheck: {<<: *all}}}",
		"other.yaml:1: x-corebox":                 web + "include: [other.yaml]",
	} {
		_, _, err := read(t, map[string]string{"compose.yaml": text, "other.yaml": settings + "\nservices: {db: {image: a}}"})
		require.ErrorContains(t, err, where+" would be ignored")
	}
	services, _, err := read(t, map[string]string{"compose.yaml": "x-all: &all {x-corebox: {standby: true}}\nservices: {web: {<<: *all, image: a}}"})
	require.NoError(t, err)
	require.NotNil(t, services["web"].Lock)
}

func TestKeysThatAreNotObeyedAreNamed(t *testing.T) {
	file := filepath.Join(t.TempDir(), "compose.yaml")
	require.NoError(t, os.WriteFile(file, []byte(`
services:
  agent: {image: a, deploy: {mode: global}}
  web:
    image: a
    pull_policy: daily
    cpu_count: 2
    deploy: {mode: replicated-job, update_config: {delay: 5s}, restart_policy: {delay: 5s}, resources: {reservations: {cpus: "1"}}}`), 0o600))
	r := testReader(t, project.LoadRequest{Files: []string{file}})
	_, err := r.read(t.Context())
	require.NoError(t, err)
	require.NotContains(t, strings.Join(r.warnings, "\n"), "service agent")
	for _, key := range []string{"deploy.mode", "pull_policy", "cpu_count", "deploy.update_config.delay", "deploy.restart_policy.delay", "deploy.resources.reservations.cpus"} {
		require.Contains(t, strings.Join(r.warnings, "\n"), "service web: "+key)
	}
}

func TestDataInFilesAndThroughOtherServices(t *testing.T) {
	file := filepath.Join(t.TempDir(), "compose.yaml")
	require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(file), "app.db"), []byte("seed"), 0o600))
	require.NoError(t, os.WriteFile(file, []byte(`
services:
  a: {image: a, volumes: [./app.db:/app.db, ./compose.yaml:/config]}
  b: {image: a, volumes_from: [a]}
  c: {image: a, volumes_from: ["a:ro"]}`), 0o600))
	r := testReader(t, project.LoadRequest{Files: []string{file}})
	loaded, err := r.read(t.Context())
	require.NoError(t, err)
	r.shareData(loaded.Services)
	require.Equal(t, []string{"./app.db"}, loaded.Services[0].Data)
	require.Equal(t, []string{"./app.db"}, loaded.Services[1].Data)
	require.Empty(t, loaded.Services[2].Data)
}
