//go:build full

package application

import (
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"
)

const reportsProject = `
x-corebox: {settle: 0s}
services:
  report: {image: "registry.test/shell:1", command: [sh, -c, "date >>/reports/runs"], volumes: ["reports:/reports"], x-corebox: {schedule: "` + rarely + `"}}
  web: {image: "registry.test/shell:1", command: [sleep, "9999"], init: true, volumes: [/uploads], x-corebox: {backup: {schedule: "* * * * *"}}}
volumes: {reports: {}}
`

// TestTheClustersBackupsRunOnSchedule needs systemd, for the unit of those backups and for a job.
func TestTheClustersBackupsRunOnSchedule(t *testing.T) {
	o := newPlainOperator(t, 1)
	n, dir := o.Nodes[0], o.Dir+"/shop"
	o.pushRestic()
	o.push("registry.test/shell:1", o.layer(nil), v1.Config{})
	o.Write(o.Dir+"/password", "of-the-whole-cluster\n")
	n.Run("mkdir /var/snapshots")
	o.appctl(o.Dir, "backups", "/var/snapshots", "--password-file", "password", "--schedule", rarely)

	o.Write(dir+"/compose.yaml", reportsProject)
	require.NotContains(t, o.appctl(dir, "deploy"), "no backup has")
	o.appctl(dir, "run-job", "report")
	o.appctl(dir, "exec", "web", "sh", "-c", "echo photo >/uploads/file")
	n.Await("by=schedule", "appctl snapshots -p shop web")
	n.Await("saving web as files, in a pause", "nodectl logs --unit backup-shop._all.service")

	o.appctl(dir, "backup", "report")
	o.appctl(dir, "run-job", "report")
	status := o.succeed("group", "status", "shop")
	require.Contains(t, status, "job of report ("+rarely+"): last succeeded")
	require.Contains(t, status, "backup of report ("+rarely+"): last succeeded")
	o.appctl(dir, "restore", "report", "--yes")
	require.Len(t, strings.Split(n.Run("cat "+reports+"runs"), "\n"), 1)
	o.appctl(dir, "status")
}
