package composefile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// readerOf takes the files of a project, among them compose.yaml.
func readerOf(t *testing.T, files map[string]string) *reader {
	dir := t.TempDir()
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	return testReader(t, project.LoadRequest{Files: []string{filepath.Join(dir, "compose.yaml")}})
}

func TestPrivatePorts(t *testing.T) {
	const services = "networks: {closed: {internal: true}, lan: {driver: macvlan}}\nservices:\n  web: {image: a, command: 'proxy db:5432'}\n  db: {image: a, "
	for _, ports := range []string{"5432", "'5432/tcp'", "[53/udp, 5432]"} {
		byName, _, err := read(t, map[string]string{"compose.yaml": services + "ports: ['127.0.0.1:5432:5432'], x-corebox: {private-ports: " + ports + "}}"})
		require.NoError(t, err)
		require.True(t, byName["db"].HasPrivatePorts())
		require.Empty(t, byName["web"].Beside)
		require.Contains(t, string(byName["db"].Definition["ports"]), `{"host_ip":"127.198.19.1","mode":"ingress","protocol":"tcp","published":"5432","target":5432}`)
	}
	for settings, want := range map[string]string{
		"x-corebox: {private-ports: [0]}":                              "is no port",
		"x-corebox: {private-ports: [65536]}":                          "is no port",
		"x-corebox: {private-ports: ['5432:5432']}":                    "is no port",
		"x-corebox: {private-ports: [5432/sctp]}":                      "is no port",
		"x-corebox: {private-ports: {a: b}}":                           "is no port",
		"x-corebox: {private-ports: }":                                 "is no port",
		"x-corebox: {private_ports: [5432]}":                           "has no key",
		"x-corebox: {private-ports: [5432, 5432]}":                     "published already",
		"x-corebox: {private-ports: [5432]}, ports: ['15432:5432']":    "published already",
		"x-corebox: {private-ports: [5432]}, network_mode: host":       "needs a bridge network",
		"x-corebox: {private-ports: [5432]}, networks: [default, lan]": "needs a bridge network",
		"x-corebox: {private-ports: [5432]}, networks: [closed]":       "needs a bridge network",
	} {
		_, _, err := read(t, map[string]string{"compose.yaml": services + settings + "}"})
		require.ErrorContains(t, err, want, settings)
	}
}
