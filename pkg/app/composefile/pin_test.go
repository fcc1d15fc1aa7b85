package composefile

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestEveryImageOfAServiceIsPinned(t *testing.T) {
	r := readerOf(t, map[string]string{"compose.yaml": `
services:
  web:
    image: server
    pull_policy: never
    pre_start: [{command: [migrate], image: tools}, {command: [check]}]
    volumes:
      - {type: image, source: assets, target: /assets}
      - {type: image, source: report, target: /report}
      - {type: volume, source: data, target: /data}
    x-corebox: {backup: {repository: /nas, password: canary, image: restic}}
  report: {image: reporter, pull_policy: never, x-corebox: {schedule: hourly}}
  built: {build: {dockerfile_inline: FROM scratch}, pull_policy: never, pre_start: [{command: [check]}]}
volumes: {data: }
`})
	loaded, err := r.read(t.Context())
	require.NoError(t, err)
	p := newPinner(r, nil)
	for _, name := range []string{"server", "tools", "assets", "reporter", "restic", "shop-built"} {
		p.known[name] = project.Image{Name: name, Pinned: name + "@digest", Volumes: []string{"/state"}}
	}
	services := map[string]project.Service{}
	for _, s := range loaded.Services {
		require.NoError(t, p.pinService(t.Context(), &s))
		services[s.Name] = s
	}

	web := services["web"]
	require.JSONEq(t, `"server@digest"`, string(web.Definition["image"]))
	require.Contains(t, string(web.Definition["pre_start"]), `"image":"tools@digest"`)
	for _, source := range []string{"assets@digest", "reporter@digest", "data"} {
		require.Contains(t, string(web.Definition["volumes"]), `"source":"`+source+`"`)
	}
	require.Equal(t, "restic@digest", web.Images[len(web.Images)-1].Pinned)
	require.JSONEq(t, `"shop-built@digest"`, string(services["built"].Definition["image"]))
	require.NotContains(t, services["report"].Definition, "pre_start")
	require.Empty(t, services["report"].Data, "the volume of a job's image is no data")
}
