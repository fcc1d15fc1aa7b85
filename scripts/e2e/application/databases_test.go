//go:build full

package application

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// databaseLayer has an entrypoint, the directory for init scripts, and the files that match some patterns below each prefix.
func (s *site) databaseLayer(entrypoint, patterns string, prefixes ...string) v1.Layer {
	files := []string{"/usr/bin/bash"}
	for _, prefix := range prefixes {
		for pattern := range strings.FieldsSeq(patterns) {
			matches, err := filepath.Glob(prefix + "/" + pattern)
			s.Check(err)
			files = append(files, matches...)
		}
	}
	root, archive := s.T.TempDir(), s.T.TempDir()+"/layer.tar"
	s.Check(os.Mkdir(root+"/docker-entrypoint-initdb.d", 0o755))
	s.Host("install", "-D", entrypoint, root+"/usr/local/bin/docker-entrypoint.sh")
	s.Host("sh", append([]string{"testdata/image.sh", archive, root}, files...)...)
	return s.layerOf(archive)
}

// pushPostgresVersion pushes postgres:17 or postgres:18, with the variables and the volume of the official image.
func (s *site) pushPostgresVersion(major int) {
	prefix := s.conda("postgresql=" + map[int]string{17: "17.10", 18: "18.6"}[major])
	volume, data := "/var/lib/postgresql/data", "/var/lib/postgresql/data"
	if major >= 18 {
		volume, data = "/var/lib/postgresql", fmt.Sprintf("/var/lib/postgresql/%d/docker", major)
	}
	layer := s.databaseLayer("testdata/postgres.sh", `bin/postgres bin/initdb bin/pg_ctl bin/pg_isready bin/pg_dump* bin/psql lib/plpgsql.so
		lib/dict_snowball.so share/*.* share/extension/plpgsql* share/timezonesets share/tsearch_data share/zoneinfo/UTC`, prefix)
	s.push(fmt.Sprintf("postgres:%d", major), layer, v1.Config{
		Entrypoint: []string{"docker-entrypoint.sh"}, Cmd: []string{"postgres"}, Volumes: map[string]struct{}{volume: {}}, StopSignal: "SIGINT",
		Env: []string{"PATH=/usr/local/bin:/usr/bin:/bin:" + prefix + "/bin", fmt.Sprint("PG_MAJOR=", major), "PGDATA=" + data},
	})
}
