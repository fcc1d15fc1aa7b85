package deployed

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/moby/moby/api/types/volume"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestWhichVolumesAreKept(t *testing.T) {
	const (
		assignment, assigned = project.AssignmentsDir + "/shop.json", `{"services":[{"name":"db","part":"lost"}]}`
		places, recorded     = project.DataDir + "/shop/places.db", `{"places":[{"volume":"v1"},{"source":"/var/lib/docker/volumes/bound/_data"}]}`
		volumes, of040       = project.DataDir + "/shop/volumes.db", `{"1":[{"Type":"volume","Source":"v1","Target":"/data"}]}`
		cluster              = "/var/lib/corebox/cluster/state.json"
		verb, doubt          = "nodectl group delete shop", "may have data"
	)
	type texts = map[string]string
	anonymous := volume.Volume{Name: "v1", Labels: texts{"com.docker.volume.anonymous": ""}}
	container := func(oneOff string) texts {
		return texts{project.GroupLabel: "shop", "com.docker.compose.service": "db", "com.docker.compose.oneoff": oneOff}
	}
	for name, c := range map[string]struct {
		files   texts
		volume  volume.Volume
		writer  texts
		refusal string
	}{
		"recorded":           {texts{assignment: assigned, places: recorded}, anonymous, nil, verb},
		"bound":              {texts{assignment: assigned, places: recorded}, volume.Volume{Name: "bound"}, nil, verb},
		"recorded by 0.4.0":  {texts{assignment: assigned, volumes: of040}, anonymous, nil, verb},
		"not yet recorded":   {texts{assignment: assigned}, anonymous, container("False"), verb},
		"of a one-off":       {texts{assignment: assigned}, anonymous, container("True"), ""},
		"given up":           {texts{assignment: assigned, volumes: of040, places: "{}"}, anonymous, nil, ""},
		"on a device":        {texts{assignment: assigned, places: recorded}, volume.Volume{Name: "v1", Options: texts{"device": "/srv"}}, nil, ""},
		"the node has left":  {texts{places: recorded}, anonymous, nil, ""},
		"noded is down":      {texts{places: recorded, cluster: ""}, anonymous, nil, "noded is not running"},
		"damaged assignment": {texts{assignment: "", places: recorded}, anonymous, nil, doubt},
		"damaged record":     {texts{assignment: assigned, places: ""}, anonymous, nil, doubt},
		"lost definition":    {texts{assignment: assigned}, volume.Volume{Name: "data", Labels: texts{"com.docker.compose.project": "shop"}}, nil, doubt},
		"another's":          {texts{assignment: assigned, places: ""}, volume.Volume{Name: "other"}, nil, ""},
	} {
		root := t.TempDir()
		require.NoError(t, os.MkdirAll(filepath.Dir(root+places), 0o755))
		for file, text := range c.files {
			require.NoError(t, os.MkdirAll(filepath.Dir(root+file), 0o755))
			require.NoError(t, os.WriteFile(root+file, []byte(text), 0o600))
		}
		err := Read(t.Context(), root).Check(&c.volume, c.writer)
		if c.refusal == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.refusal, name)
		}
	}
}
