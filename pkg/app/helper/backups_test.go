//go:build full

package helper_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A vault has repositories in a directory that all nodes share, and the version of restic that the default image has.
type vault struct {
	t           *testing.T
	dir, restic string
}

var installRestic = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("sh", "../../../scripts/e2e/application/testdata/conda.sh", "restic=0.20.0").Output()
})

const (
	resticImage = "127.0.0.1:5000/restic:1"
	// politely is for a service that exits at its stop signal.
	politely = `command: [sh, -c, 'trap exit TERM; sleep 9999 & wait'], stop_signal: SIGTERM`
)

func newVault(t *testing.T) *vault {
	need.Root(t)
	prefix, err := installRestic()
	require.NoError(t, err)
	dir, err := os.MkdirTemp("/srv", "repositories") // a repository below /tmp is refused
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	return &vault{t, dir, strings.TrimSpace(string(prefix)) + "/bin/restic"}
}

// newLab returns a lab whose registry has restic, with some further programs of the host.
func (v *vault) newLab(programs ...string) *lab {
	l := newLab(v.t, "role=shop")
	l.first.pushPrograms("restic:1", "cp "+v.restic+" bin", "", append(programs, "/usr/bin/env")...) // which brings the dynamic loader
	return l
}

// pushPrograms makes an image of BusyBox and paths of the host. A script completes its root, and options are for `box import`.
func (n *node) pushPrograms(name, script, options string, paths ...string) {
	n.t.Helper()
	n.sh(`mkdir -p image/bin image/etc; cd image; mkdir -m 1777 tmp; cp /bin/busybox bin; chroot . /bin/busybox --install -s /bin
		for user in root:x:0 postgres:x:70 mysql:x:71; do echo $user:${user##*:}::/:/bin/sh >>etc/passwd; echo $user: >>etc/group; done
		for path in ` + strings.Join(paths, " ") + `; do cp -RL --parents $path .; done; ` + script + `
		find . -type f -perm -100 | xargs -n1 ldd 2>/dev/null | grep -o '[[:space:]]/[^ ]*' | sort -u | xargs -r cp -L --parents -t .
		image=127.0.0.1:5000/` + name + `; tar -c . | box import ` + options + ` - $image; box push $image; cd ..; rm -r image`)
}

// settings returns the keys of a backup to one of the repositories.
func (v *vault) settings(name string) string {
	require.NoError(v.t, os.MkdirAll(v.dir+"/"+name, 0o700))
	return "image: '" + resticImage + "', password: of-restic, repository: " + v.dir + "/" + name
}

// plain begins a command of restic on the host.
func (v *vault) plain(name string) string {
	return "env RESTIC_PASSWORD=of-restic " + v.restic + " --no-cache -q -r " + v.dir + "/" + name + " "
}

// disk mounts a file system of its own. It must come before the lab.
func (v *vault) disk(name, size string) string {
	dir := v.dir + "/" + name
	require.NoError(v.t, os.Mkdir(dir, 0o755))
	require.NoError(v.t, unix.Mount("tmpfs", dir, "tmpfs", 0, "size="+size))
	v.t.Cleanup(func() { require.NoError(v.t, unix.Unmount(dir, unix.MNT_DETACH)) })
	return dir
}

// shrinkSystemDisk leaves the projects 36 MiB to spare.
func (n *node) shrinkSystemDisk() {
	t := n.t
	small := n.Root.Path(project.DataDir)
	require.NoError(t, os.MkdirAll(small, 0o700))
	require.NoError(t, unix.Mount("tmpfs", small, "tmpfs", 0, "size=100m"))
	t.Cleanup(func() { require.NoError(t, unix.Unmount(small, unix.MNT_DETACH)) })
}

func (n *node) inside(service, script string) string {
	n.t.Helper()
	return n.MustRun("box", "exec", "shop-"+service+"-1", "sh", "-ec", script)
}

func (n *node) snapshots(service string) (all []facts.Snapshot) {
	n.t.Helper()
	require.NoError(n.t, json.Unmarshal([]byte(n.sh("nodectl group snapshots shop "+service+" -o json")), &all))
	return all
}

// runTimer does what the timer of a service does when some services are overdue.
func (n *node) runTimer(services ...string) {
	n.t.Helper()
	files := n.Root.Access(local.NodeFile)
	for _, name := range services {
		key := layout.Runs + "shop." + name + "/" + n.Name + "/last"
		n.MustRun("kvctl", "put", key, `{"schedule": "daily", "began": "2020-01-01T00:00:00Z"}`, "--endpoints", "https://127.0.0.1:2379", "--cacert", files.CA, "--cert", files.Cert, "--key", files.Cert)
	}
	n.t.Log(n.sh("box group compose scheduled -- shop " + services[0] + " 2>&1"))
}

const backUp, restore = "nodectl group backup shop 2>&1 ", "nodectl group restore shop 2>&1 "

func TestABackupLeavesTheServicesAsTheyWere(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	n.says(n.deploy("shop", `
services:
  db:
    <<: *app
    command: [sh, -c, 'trap "test -e /data/slow && sleep 99; : >/data/gone; sleep 2; exit" TERM; rm -f /data/gone; sleep 9999 & wait']
    healthcheck: {test: 'test ! -e /data/gone', interval: 1s}
    stop_signal: SIGTERM
    stop_grace_period: 8s
    volumes: [data:/data]
    x-corebox: {backup: {`+v.settings("db")+`, trial: off}}
  client: {<<: *app, command: [sh, -c, 'until test -e /data/gone; do sleep 0.2; done; exit 1'], volumes: ['data:/data:ro'], depends_on: [db]}
  web:
    <<: *app
    volumes: [uploads:/uploads, 'data:/www:ro']
    post_start: [{command: sh -c 'echo ran >>/tmp/hook'}]
    x-corebox: {backup: {`+v.settings("web")+`}}
volumes: {uploads: , data: }`))
	n.inside("web", "echo photo >/uploads/first")
	n.says(backUp+"; box exec shop-web-1 cat /tmp/hook", "stopped db and web", "are of one point in time", "because the service has no healthcheck", "ran ran")
	n.runs("shop-client-1 shop-db-1 shop-web-1")

	n.runTimer("db", "web")
	require.NotContains(t, n.says("nodectl group status shop", "backup of web (daily): last succeeded", "no snapshot has passed a trial restore"), "not of one point")

	n.inside("db", "echo later >/data/slow")
	started := n.start("shop-db-1")
	n.says(backUp + "web; " + restore + "web")
	require.Equal(t, started, n.start("shop-db-1"), "web only reads its volume")
	n.says("nodectl group status shop", "not of one point")

	n.refuses(backUp+"db", "was killed", "stop_grace_period", "stop_signal")
	require.Len(t, n.snapshots("db"), 2)
	n.runs("shop-client-1 shop-db-1 shop-web-1")
}

func TestTrialsAndRetention(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	deploy := func(trial string) string {
		return n.deploy("shop", `
services:
  db:
    <<: *app
    command: [sh, -c, 'test ! -e /data/corrupt && exec sleep 9999']
    healthcheck: {test: 'test ! -e /data/corrupt', interval: 1s, retries: 9999}
    volumes: [/data, '/etc/passwd:/users:ro']
    x-corebox: {backup: {`+v.settings("db")+`, live: true, keep: {last: '${KEEP:-1}'}, trial: `+trial+`}}`)
	}
	n.says(deploy("weekly"))
	n.inside("db", "head -c 600000 /dev/urandom >/data/photo")
	for range 3 {
		n.runTimer("db")
	}
	good := n.snapshots("db")
	require.Len(t, good, 2, "the last, and the last that has passed")
	require.Equal(t, []string{"verified", ""}, []string{good[0].Trial, good[1].Trial})
	require.InDelta(t, 600000, good[1].Bytes, 20000)

	n.inside("db", "mv /data/photo /tmp")
	n.runTimer("db")
	require.Subset(t, n.snapshots("db"), good)
	n.await("backup shop/db: the data has shrunk", "nodectl nodes")
	n.refuses(restore, "had suddenly shrunk", "--snapshot "+good[1].ID[:8])
	require.NotContains(t, n.says(restore+"--snapshot "+good[1].ID+"; nodectl group status shop"), "shrunk")
	n.inside("db", "mv /data/photo /tmp")
	n.says(backUp+"2>&1", "has shrunk")
	require.NotContains(t, n.says(backUp+"--accept-size; nodectl group status shop"), "shrunk")

	n.says(deploy("always"))
	n.inside("db", ": >/data/corrupt")
	n.refuses(backUp, "its trial restore has failed", "one without data works")
	n.await("its trial restore has failed", "nodectl nodes")

	n.inside("db", "mv /tmp/photo /data; rm /data/corrupt")
	n.says(backUp+"; nodectl group status shop", "an instance has started on its files")
	require.Equal(t, "shop-db-1", n.sh("box ps -a --format '{{.Names}}'"))

	n.says(deploy("weekly"))
	packs := "find " + v.dir + "/db/data -type f -size +200k "
	n.sh(packs + "-exec dd if=/dev/zero of={} bs=8 count=1 seek=600 conv=notrunc ';'")
	n.refuses(restore, "the repository is damaged")
	n.refuses(backUp, "its trial restore has failed", "the repository is damaged")

	n.sh(packs + "-delete")
	n.refuses(backUp, "the repository fails its check")
}

func TestADumpThatGoesWrong(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	n.shrinkSystemDisk()
	deploy := func(commands string) {
		n.says(n.deploy("shop", `
services:
  db:
    <<: *app
    command: [sh, -c, 'test -e /keys/key || echo fresh >/keys/key; exec sleep 9999']
    healthcheck: {test: cat /keys/key, interval: 1s}
    volumes: [./data:/data, ./keys:/keys]
    x-corebox: {backup: {`+v.settings("db")+", "+commands+"}}"))
	}
	deploy(`dump: "sh /tmp/first && true\ncat /data/rows", restore: "cat >/data/rows", trial: always`)
	n.inside("db", "echo saved >/data/rows; echo own >/keys/key; : >/tmp/first")
	n.says(backUp, "restored on trial")
	first := n.snapshots("db")[0].ID
	for script, want := range map[string]string{"exit 3": "the dump command has exited with code 3", "cat /dev/zero": "not enough free space"} {
		n.inside("db", "echo "+script+" >/tmp/first")
		n.refuses(backUp, want)
	}
	n.inside("db", ": >/tmp/first; head -c 15000000 /dev/zero >/data/rows")
	n.says(backUp, "verified by reading its files, because the node has no free space")

	n.inside("db", "echo sleep 7777 >/tmp/first")
	n.sh(`nodectl group backup shop >/dev/null 2>&1 & until box top shop-db-1 | grep -q 7777; do kill -0 $!; sleep 1; done; kill $!`)
	n.await("[0]", "echo [$(box top shop-db-1 | grep -c 7777)]")

	deploy(`dump: "echo other", restore: "cat >/dev/null"`)
	n.refuses(backUp, "has written to no volume")
	deploy(`dump: "sleep 7777", restore: "cat >/dev/null"`)
	n.inBackground(backUp)
	n.await("7777", "box top shop-db-1")
	require.NotContains(t, n.says(restore+"--snapshot "+first+"; nodectl group status shop"), "stopped for a restore", "that is no failure")
	require.Equal(t, "saved\nown", n.inside("db", "cat /data/rows /keys/key"))
}

func TestALiveBackupOfFilesThatComeAndGo(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	n.says(n.deploy("shop", "services: {db: {<<: *app, volumes: [/data], x-corebox: {backup: {"+v.settings("db")+", live: true, trial: off}}}}"))
	n.inside("db", "head -c 2000000 /dev/urandom >/data/photo")
	n.sh("box exec -d -w /data shop-db-1 sh -c 'while :; do mkdir dir; touch $(seq 300) dir/file; rm -r [0-9]* dir; done'")
	for range 3 {
		n.says(backUp)
	}
}

func TestADeployThatCorrectsItsBackupGetsOne(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	set := n.deploy("shop", `
services:
  migrate: {<<: *app, command: cat /version}
  db:
    <<: *app
    volumes: [/data]
    depends_on: {migrate: {condition: service_completed_successfully}}
    x-corebox: {backup: {`+v.settings("db")+"$TYPO, live: true, trial: off}}")
	n.says("TYPO=x "+set, "does not exist on the node")
	n.says("TYPO= "+set, "trying again with the new settings", "backed up db")
}

func TestADeployTriesTheRepositoryBeforeItsRolloutEnds(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	n.push("app:2", "two")
	deploy := func(keys string) string {
		return n.deploy("shop", "services: {db: {<<: *app, volumes: [/data], "+keys+"}}")
	}
	n.says(deploy("") + "; nodectl credentials ci --group shop --dir ci")
	neverHealthy := "image: '127.0.0.1:5000/app:2', healthcheck: {test: exit 1, start_period: 1h}, x-corebox: {backup: {" + v.settings("db") + "-typo}}"
	n.says(deploy(neverHealthy)+"--no-wait --credentials ci", "does not exist on the node", "its backups begin only with this revision")
}

func TestWhatATrialCannotStartIsVerified(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	n.says(n.deploy("shop", `
x-needy: &needy
  <<: *app
  command: [sh, -c, 'cat /users && exec sleep 9999']
  healthcheck: {test: cat /users, interval: 1s}
  volumes: [/data, '/etc/passwd:/users:ro']
services:
  files: {<<: *needy, x-corebox: {backup: {`+v.settings("files")+`, live: true}}}
  dumps: {<<: *needy, x-corebox: {backup: {`+v.settings("dumps")+`, dump: echo rows, restore: tee /data/rows}}}
  scripts:
    <<: *app
    healthcheck: {test: cat /version, interval: 1s}
    volumes: [/data, '/etc/passwd:/docker-entrypoint-initdb.d/roles:ro']
    x-corebox: {backup: {`+v.settings("scripts")+`, dump: echo rows, restore: cat /docker-entrypoint-initdb.d/roles - >/data/rows}}`))
	n.inside("files", "echo rows >/data/rows")
	n.says(backUp, "because the service cannot start alone", "does not start without /etc/passwd", "does not load without the init scripts")
}

func TestABackupWaitsForASlowStarter(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	n.says(n.deploy("shop", `
services:
  db:
    <<: *app
    command: [sh, -c, 'rm /data/ready && sleep 130; : >/data/ready; exec sleep 9999']
    healthcheck: {test: cat /data/ready, interval: 5s, start_period: 10m}
    volumes: [/data]
    x-corebox: {backup: {`+v.settings("db")+`, trial: off}}`))
	n.says(backUp + "; box exec shop-db-1 cat /data/ready")
}

// The image notes how restic is called, and its check has a cache that grows until it is stopped.
func TestACheckSparesTheDiskAndAProbeHasItsOwnLocks(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := newLab(t, "role=shop").first
	n.shrinkSystemDisk()
	n.WriteFile("/wrapper", `#!/bin/sh
		echo "$*" >/cache/$1.args; hostname >/cache/$1.host
		[ "$*" = "check --no-lock" ] || exec /restic "$@"
		trap 'rm /cache/large; exit 130' INT
		while head -c 5000000 /dev/zero >>/cache/large; do sleep 1; done; exit 1`)
	n.pushPrograms("restic:1", "cp "+v.restic+" .; install ../wrapper bin/restic", "", "/usr/bin/env")
	set := n.deploy("shop", "services: {db: {<<: *app, volumes: [/data], x-corebox: {backup: {"+v.settings("db")+", live: true, trial: off}}}}")
	n.says(set + "; " + backUp + "; " + set)
	noted := "cat " + projectdir.Local{Root: string(n.Root), Group: "shop"}.Path("restic")
	n.says(noted+"/check.args", "--no-cache")
	require.NotEqual(t, n.sh(noted+"/backup.host"), n.sh(noted+"/cat.host"))
}

// Like Redis, the service reads its file as it starts, and writes it as it exits.
func TestALoadThatLeavesNothingFails(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	set := n.deploy("shop", `
services:
  db:
    <<: *app
    command: [sh, -c, 'trap "mv /tmp/memory /data/file; exit" TERM; { cat /data/file || echo header; } >/tmp/memory; sleep 9999 & wait']
    stop_signal: SIGTERM
    healthcheck: {test: test -s /tmp/memory, interval: 1s}
    volumes: [/data]
    x-corebox: {backup: {`+v.settings("db")+`, dump: cat /tmp/memory, restore: cat >$INTO}}`)
	n.says("INTO=/data/file " + set)
	n.inside("db", "echo key=value >>/tmp/memory")
	n.refuses(backUp, "its trial restore has failed", "no more than an empty one")
	n.refuses(restore, "nothing has changed", "no more than an empty one")
	n.says("INTO=/tmp/memory " + set + "; " + restore)
	require.Equal(t, "header\nkey=value", n.inside("db", "cat /tmp/memory"))
}
