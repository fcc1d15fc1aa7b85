package composefile

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestWhatForbidsStartFirst(t *testing.T) {
	const first = "services:\n  web: {image: a, deploy: {update_config: {order: start-first}}, "
	for settings, want := range map[string]string{
		"ports: ['80:80'], restart: on-failure, container_name: web, volumes: ['./site.conf:/site.conf:ro']}": "",
		"volumes: [/data]}":                                  "it has data",
		"volumes: [./data:/data]}":                           "it has data",
		"volumes: [./site.conf:/site.conf]}":                 "/site.conf, which lacks :ro",
		"x-corebox: {standby: true}}":                        "it has standbys",
		"network_mode: host}":                                "no network namespace",
		"mac_address: '02:00:00:00:00:01'}":                  "fixed address",
		"networks: {default: {ipv4_address: 10.0.0.2}}}":     "fixed address",
		"}\n  side: {image: a, network_mode: 'service:web'}": "side runs in its namespaces",
		"}\n  app: {image: a, depends_on: {web: {condition: service_completed_successfully}}}": "others wait for it",
	} {
		files := map[string]string{"compose.yaml": first + settings, "site.conf": "text"}
		r := readerOf(t, files)
		loaded, err := r.read(t.Context())
		require.NoError(t, err, settings)
		err = r.checkOrders(loaded.Services)
		require.Equal(t, want == "", err == nil, settings)
		if want == "" {
			require.True(t, loaded.Services[0].StartsFirst())
			require.Empty(t, r.warnings)
			continue
		}
		require.ErrorContains(t, err, want, settings)
	}
}

func TestAGivenStartFirstIsToldFromTheDefaultOfASite(t *testing.T) {
	for settings, declines := range map[string]bool{"": false, "deploy: {update_config: {order: start-first}}": true} {
		r := readerOf(t, map[string]string{"compose.yaml": "services:\n  web: {image: a, x-corebox: {https: 'shop.test:80'}, " + settings + "}"})
		loaded, err := r.read(t.Context())
		require.NoError(t, err)
		loaded.Services[0].Routes = []project.Route{{Host: "shop.test", Port: 80}}
		require.NoError(t, r.checkOrders(loaded.Services))
		require.True(t, loaded.Services[0].StartsFirst())
		require.Equal(t, declines, loaded.Services[0].DeclinesDowntime())
	}
}
