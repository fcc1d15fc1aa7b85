package reader

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBackupsAndSchedules(t *testing.T) {
	services, _, err := read(t, map[string]string{"compose.yaml": `
services:
  db: {image: a, volumes: [/data], x-corebox: {backup: {repository: /nas, password: canary, dump: dump | gzip, restore: [load]}}}
  report: {image: a, x-corebox: {schedule: hourly}}`})
	require.NoError(t, err)
	backup := services["db"].Tasks().Backup
	require.Equal(t, "daily", backup.Schedule)
	require.Equal(t, []string{"/bin/sh", "-c", pipefail + "dump | gzip"}, backup.Dump)
	require.Equal(t, []string{"load"}, backup.Restore)
	require.Contains(t, services["db"].Hidden, "canary")
	require.Equal(t, "shop-report", services["report"].Tasks().Job.Lock)
	require.Zero(t, services["report"].Scale())
}

func TestMistakesInBackupsAndSchedules(t *testing.T) {
	const backup = "x-corebox: {backup: {repository: /nas, password: canary"
	for service, want := range map[string]string{
		"x-corebox: {backup: daily}":                                   "must be a mapping",
		"x-corebox: {backup: {password: canary}}":                      "repository must be",
		"x-corebox: {backup: {repository: /tmp/b}}":                    "temporary files",
		"x-corebox: {backup: {repository: /nas}}":                      "password is missing",
		"x-corebox: {backup: {password: [canary]}}":                    "wrong type",
		backup + ", retain: 3}}":                                       `no key "retain"`,
		backup + ", keep: {daily: 0}}}":                                "keep takes",
		backup + ", dump: a}}":                                         "need each other",
		backup + ", dump: a, restore: b, live: true}}":                 "either dump or live",
		backup + ", schedule: nightly}}":                               "invalid schedule",
		backup + "}, volumes: per-node}":                               "on one node",
		backup + "}}}, b: {image: a, " + backup + "}}":                 "one repository",
		"x-corebox: {schedule: 5}":                                     "invalid schedule",
		"restart: always, x-corebox: {schedule: daily}":                "cannot have",
		"x-corebox: {schedule: daily, standby: true}":                  "cannot have",
		"x-corebox: {schedule: daily}}, b: {image: a, depends_on: [a]": "cannot depend on it",
	} {
		_, _, err := read(t, map[string]string{"compose.yaml": "services: {a: {image: a, " + service + "}}"})
		require.ErrorContains(t, err, want, service)
		require.NotContains(t, err.Error(), "canary")
	}
}
