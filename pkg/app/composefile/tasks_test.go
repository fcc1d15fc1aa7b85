package composefile

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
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
		"x-corebox: {backup: {password: [canary]}}":                    "takes one value",
		backup + ", retain: 3}}":                                       `no key "retain"`,
		backup + ", keep: {daily: 0}}}":                                "keep takes",
		backup + ", trial: 7}}":                                        "trial takes",
		backup + ", timeout: 0s}}":                                     "timeout takes",
		backup + ", live: perhaps}}":                                   "true or false",
		backup + ", timezone: Berlin}}":                                "unknown time zone",
		backup + ", ssh-key: canary}}":                                 "need each other",
		backup + ", files: {/a: canary}}}":                             "no such file",
		backup + ", exclude: [/data]}}":                                "cannot go with a repository",
		"x-corebox: {backup: {repository: '', live: true}}":            "repository must be",
		"x-corebox: {backup: {exclude: /data}}":                        "a list of paths",
		"x-corebox: {backup: {stop: true, live: true}}":                "only one of",
		"x-corebox: {backup: {stop: true}, volumes: per-node}":         "gets no backups",
		"x-corebox: {backup: {dump: a, restore: b}, schedule: daily}":  "must keep running",
		"x-corebox: {timeout: 1h}":                                     "beside a schedule",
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

func TestAnySettingOfABackupTakesAVariable(t *testing.T) {
	services, _, err := read(t, map[string]string{".env": "N=3\nYES=true\nZONE=Asia/Tokyo\nFILE=key.json", "key.json": "key", "compose.yaml": `
services: {db: {image: a, x-corebox: {backup: {repository: "gs:$N", password: "0$N", keep: {daily: "${KEEP:-7}"}, live: $YES, trial: "${N}d",
  trial-start: "${NO:-false}", timeout: "${N}h", timezone: $ZONE, schedule: "$N * * * *", files: {/key: $FILE}}}}}`})
	require.NoError(t, err)
	require.Equal(t, &project.Backup{
		Repository: "gs:3", Environment: map[string]string{"RESTIC_PASSWORD": "03"}, Keep: map[string]int{"daily": 7}, Live: true, TrialInterval: 3 * day,
		OnlyVerifies: true, Timing: project.Timing{Zone: "Asia/Tokyo", Timeout: 3 * time.Hour}, Schedule: "3 * * * *", Files: map[string][]byte{"/key": []byte("key")},
	}, services["db"].Tasks().Backup)
}

func TestSettingsWithoutARepositoryAdjustTheClustersBackups(t *testing.T) {
	services, _, err := read(t, map[string]string{".env": "NO=false", "compose.yaml": `
x-corebox: {backup-before-deploy: $NO}
services:
  plain: {image: a, x-corebox: {backup: true}}
  cache: {image: a, x-corebox: {backup: $NO}}
  job: {image: a, x-corebox: {schedule: daily, backup: {schedule: weekly}}}
  nested: {image: a, volumes: [./data:/data, ./data/cache:/cache], x-corebox: {backup: {exclude: [/cache]}}}
  web: {image: a, volumes: [./media:/media], x-corebox: {backup: {exclude: [/media/], stop: true, keep: {last: 2}}}}`})
	require.NoError(t, err)
	require.Equal(t, project.Tasks{NoBackupFirst: true}, services["plain"].Tasks())
	require.Equal(t, project.BackupOptions{IsOff: true}, services["cache"].BackupOptions())
	require.Equal(t, "weekly", services["job"].BackupOptions().Schedule)
	require.Equal(t, "daily", services["job"].Tasks().When())

	web := services["web"]
	require.Equal(t, project.BackupOptions{Exclude: []string{"/media"}, Stops: true, Keep: map[string]int{"last": 2}}, web.BackupOptions())
	require.Equal(t, web.Data, project.Excluded([]project.Service{web}))
	web.Images = []project.Image{{}}
	require.NoError(t, checkOptions(backupSettings{}, web))
	require.ErrorContains(t, checkOptions(backupSettings{}, projecttest.WithBackupOptions(web, project.BackupOptions{Exclude: []string{"/media/films"}})), "only whole mounts")

	nested := services["nested"]
	nested.Images = []project.Image{{}}
	require.ErrorContains(t, checkOptions(backupSettings{}, nested), "saved with those of /data")
}

func TestAPasswordStaysAsItWasTyped(t *testing.T) {
	for typed := range strings.FieldsSeq("012345 12345 83749203948572039485720394 1e3 0x1F 1_000 1.10 True 2024-01-02") {
		services, _, err := read(t, map[string]string{"compose.yaml": "x-key: &key " + typed + `
services: {db: {image: a, x-corebox: {backup: {repository: /nas, password: ` + typed + ", environment: {KEY: *key}}}}}"})
		require.NoError(t, err, typed)
		require.Equal(t, map[string]string{"RESTIC_PASSWORD": typed, "KEY": typed}, services["db"].Tasks().Backup.Environment)
	}
}

func TestAnEnvFileThatWouldBeMisread(t *testing.T) {
	for _, name := range []string{".env", "own.env"} {
		files := map[string]string{"own.env": "", "compose.yaml": "services: {db: {image: a, env_file: own.env}}"}
		files[name] = "A=1\rB=2\r"
		_, _, err := read(t, files)
		require.ErrorContains(t, err, name+":1: lines end with a carriage return alone")
	}
	r := &reader{}
	require.NoError(t, r.checkLines(".env", "A=1\r\nB=\u00a0canary\r\n"))
	require.Contains(t, strings.Join(r.warnings, ""), ".env:2 has a no-break")
}
