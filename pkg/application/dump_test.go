//go:build full

package application_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestBackupsStopAndStartServicesAsADeployDoes(t *testing.T) {
	t.Parallel()
	need.Programs(t, "/usr/bin/restic")
	n := newLab(t, "role=shop").first
	n.sh(`cp /usr/bin/restic fs/bin; ldd fs/bin/restic | grep -o '/[^ ]*' | xargs -r cp -L --parents -t fs`)
	n.push("restic:1", "1")
	backup := func() string {
		dir, err := os.MkdirTemp("/srv", "repository") // one below /tmp is refused
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
		return "image: '127.0.0.1:5000/restic:1', password: of-restic, repository: " + dir
	}
	n.says(n.deploy("shop", `
services:
  db:
    <<: *app
    command: [sh, -c, 'trap exit TERM; sleep 9999 & wait']
    stop_signal: SIGTERM
    volumes: [/data]
    healthcheck: {test: [CMD, cat, /version], interval: 1s}
    x-corebox: {backup: {`+backup()+`, dump: [cat, /data/rows], restore: [sh, -c, 'cat >/data/rows']}}
  web:
    <<: *app
    volumes: [uploads:/uploads]
    pre_start: [{command: [cat, /version]}]
    post_start: [{command: sh -c 'echo ran >>/tmp/hook'}]
    x-corebox: {backup: {`+backup()+`}}
volumes: {uploads: }`))
	n.sh("box exec shop-db-1 sh -c 'echo saved >/data/rows'")
	n.says("nodectl group backup shop; box exec shop-web-1 cat /tmp/hook", "ran ran")
	n.sh("box exec shop-db-1 sh -c 'echo mistake >/data/rows'")
	n.says("nodectl group restore shop db")
	require.Equal(t, "saved", n.sh("box exec shop-db-1 cat /data/rows"))
	n.runs("shop-db-1 shop-web-1")
}
