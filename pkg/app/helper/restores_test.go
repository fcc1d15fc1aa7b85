//go:build full

package helper_test

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestARestoreBringsBackItsRevisionOrNothing(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	n.push("app:2", "two")
	deploy := func(tag, migration string) string {
		return n.deploy("shop", `
services:
  db:
    image: 127.0.0.1:5000/app:`+tag+`
    command: [sh, -c, 'test ! -e /data/corrupt && cat /version >>/data/starts && exec sleep 9999']
    healthcheck: {test: cat /version, interval: 1s}
    volumes: [data:/data]
    x-corebox: {backup: {`+v.settings("db")+`, live: true, trial: off}}
  migrate: {<<: *app, command: [sh, -c, '`+migration+`'], volumes: ['data:/data']}
  web: {<<: *app, environment: [TAG=`+tag+`], depends_on: {migrate: {condition: service_completed_successfully}}}
  cache: {<<: *app, command: [sh, -c, 'test ! -e /cache/broken && exec sleep 9999'], environment: [TAG=`+tag+`], volumes: [/cache]}
volumes: {data: }`)
	}
	state := func() string {
		return strings.Join(strings.Fields(n.inside("db", "cat /data/rows /data/starts")+" "+n.inside("web", "echo $TAG")+n.inside("cache", "echo $TAG")), " ")
	}
	n.says(deploy("1", "echo orders >>/data/rows"))
	n.refuses(restore+"--undo", "no restore to undo")
	bad := deploy("2", "echo nothing >/data/rows")
	require.NoError(t, os.Remove(v.dir+"/db"))
	n.refuses(bad, "--no-backup", "does not exist on the node")
	v.settings("db")
	n.sh("nodectl credentials ci --group shop --dir ci")
	n.says(bad+"--credentials ci", "backed up db")
	n.says(restore+"--dry-run", "revision 1 has written that data", "service db goes back to the image", "service cache keeps its present definition")
	require.Equal(t, "nothing one two 22", state())

	t.Log(n.sh(restore))
	require.Equal(t, "orders one one 12", state())
	t.Log(n.sh(restore + "--undo"))
	require.Equal(t, "nothing one two two 22", state())
	n.says(restore + "--undo")
	require.Equal(t, "orders one one one 12", state())

	n.inside("db", ": >/data/corrupt")
	n.says(backUp)
	n.inside("db", "rm /data/corrupt; echo later >>/data/rows")
	t.Log(n.refuses(restore, "have their earlier data again"))
	require.Equal(t, "orders later one one one one 12", state())
	n.sh("ls boxd/volumes/shop_data/_data.*.rejected/corrupt")

	require.NotContains(t, n.says(bad+"--no-backup"), "backed up")
	n.says(restore + "--data-only --snapshot " + n.snapshots("db")[0].ID)
	require.Equal(t, "orders one two 22", state())

	n.inside("cache", ": >/cache/broken")
	n.inside("db", "echo mistake >/data/rows")
	n.sh("box restart shop-cache-1")
	n.refuses(restore+"--snapshot "+n.snapshots("db")[0].ID, "is restored and in use", "service cache")
	require.Equal(t, "orders", n.inside("db", "cat /data/rows"))
}

func TestFilesOnTheirOwnDiskComeBackExactly(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	disk := v.disk("disk", "200m")
	n := v.newLab().first
	set := n.deploy("shop", "services: {db: {<<: *app, "+politely+", volumes: ['"+disk+":/data', 'other:/other'], x-corebox: {backup: {"+v.settings("db")+"}}}}\nvolumes: {other: }")
	require.NotContains(t, n.says(set), "the backups of")
	dirs := []string{disk, n.sh("box volume inspect -f '{{.Mountpoint}}' shop_other")}
	each := func(script string) string {
		return n.sh("for dir in " + strings.Join(dirs, " ") + "; do cd $dir; " + script + "; done")
	}
	each(`echo rows >file; ln file link; ln -s nowhere symlink; mkfifo fifo; mknod null c 1 3; mkdir -m 1777 empty; : >"$(printf 'a\377 b')"
		truncate -s 150M sparse; chown -h 70:71 . file symlink; chmod 2750 .; chmod 4755 file; setcap cap_net_raw=p file`)
	for _, dir := range dirs {
		require.NoError(t, unix.Setxattr(dir+"/file", "trusted.mark", []byte("1"), 0))
	}
	const list = `find . -name lost+found -prune -o -type d -printf '%p %M %U:%G %T@\n' -o -printf '%p %M %U:%G %T@ %n %s %l\n' | sort; getcap file; du -m sparse`
	before := each(list)
	n.says(backUp)
	each("rm file; echo later >new; chown 0 .")
	n.says(restore)
	require.Equal(t, before, each(list))
	for _, dir := range dirs {
		_, err := unix.Getxattr(dir+"/file", "trusted.mark", nil)
		require.NoError(t, err)
	}
	require.NotContains(t, n.says(backUp+">/dev/null; "+v.plain("db")+"ls latest", "/backup/data/file"), "replaced")
	n.says(restore + "--undo")
	require.Equal(t, "later\nlater", each("test ! -e file; cat new"))

	n.sh("fallocate -l 110M " + disk + "/large")
	n.says(set, "could be restored only on another node")
	v.disk("disk/inner", "1m")
	n.says(set, "inner is a mount point")
}

func TestARestoreOnAnotherNodeIsUndone(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	l := v.newLab()
	n := l.first
	n.says(n.deploy("shop", `
services:
  db:
    <<: *app
    command: [sh, -c, 'test ! -e /data/corrupt && exec sleep 9999']
    healthcheck: {test: cat /version, interval: 1s}
    volumes: [/data]
    x-corebox: {backup: {`+v.settings("db")+`, live: true, trial: off}}`))
	other := l.join("--watcher")
	n.inside("db", "echo saved >/data/rows")
	n.says(backUp + "; cp -a " + v.dir + "/db " + v.dir + "/stale")
	n.inside("db", ": >/data/corrupt")
	n.says(backUp)
	n.inside("db", "rm /data/corrupt; echo later >/data/rows")
	t.Log(n.refuses(restore+"--to n2", "have their earlier data again"))
	require.Equal(t, "later", n.inside("db", "cat /data/rows"))

	n.sh("cd " + v.dir + "; rm -r db; mv stale db") // as a node sees it that has a directory of its own
	n.refuses(restore+"--to n2", "is in a directory of n1")
	n.says(restore + "--to n2 --snapshot " + n.snapshots("db")[0].ID)
	require.Equal(t, "saved", other.inside("db", "cat /data/rows"))
	n.says("appctl leftovers -p shop --delete --yes", "only with --copies")
	n.says(restore+"--undo", "service db returns to n1")
	require.Equal(t, "later", n.inside("db", "cat /data/rows"))
	other.runs("")

	n.says("nodectl group move shop db --to n2 --yes 2>&1", "which stays on n1")
	n.says(backUp, "have stayed on n1")
}

func TestNoLaterCodeRunsOnRestoredData(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	l := v.newLab()
	n := l.first
	n.push("app:2", "two")
	deploy := func(tag string) string {
		n.sh("box pull 127.0.0.1:5000/app:" + tag + "; box tag 127.0.0.1:5000/app:" + tag + " built")
		return n.deploy("shop", `
services:
  db: {<<: *app, volumes: ['data:/data'], x-corebox: {backup: {`+v.settings("db")+`, live: true, trial: off}}}
  migrate: {image: built, pull_policy: never, command: [sh, -c, 'cat /version >>/data/rows'], volumes: ['data:/data']}
  web:
    <<: *app
    image: 127.0.0.1:5000/app:`+tag+`
    volumes: [/uploads]
    depends_on: {migrate: {condition: service_completed_successfully}}
    x-corebox: {backup: {`+v.settings("web")+`, live: true, trial: off}}
volumes: {data: }`)
	}
	n.says(deploy("1"))
	n.says(deploy("2") + "; " + backUp + "web")
	before := "--snapshot " + n.snapshots("db")[0].ID[:8]
	n.refuses(restore, "service web got another image", before)

	n.PowerOff()
	next := newLab(t, "role=shop")
	n = next.first
	n.pushPrograms("restic:1", "cp "+v.restic+" bin", "", "/usr/bin/env")
	n.push("app:2", "two")
	deploy("2")
	n.refuses(restore+"-f shop "+before, "--data-only keeps the present one")
	n.says(restore+"-f shop --data-only --dry-run "+before, "the migration migrate does not run")
	next.registry = l.registry
	deploy("2")
	n.says(restore+"-f shop "+before, "service migrate cannot go back")
	require.Equal(t, "one one", n.inside("db", "cat /data/rows")+" "+n.inside("web", "cat /version"))
}

func TestARepairedSnapshotIsNotRestoredUnasked(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	n.says(n.deploy("shop", "services: {db: {<<: *app, volumes: [/data], x-corebox: {backup: {"+v.settings("db")+", live: true}}}}"))
	n.inside("db", "head -c 600000 /dev/urandom >/data/photo")
	n.says(backUp + "; find " + v.dir + "/db/data -type f -size +200k -delete; " + v.plain("db") + "repair index; " + v.plain("db") + "repair snapshots --forget")
	require.Equal(t, "altered", n.snapshots("db")[0].Trial)
	n.refuses(restore, "the snapshot")
	n.refuses(restore+"--data-only", "in a repair of its repository")
	n.says(restore+"--data-only --snapshot "+n.snapshots("db")[0].ID, "cut short")
}

func TestAnEarlierRestoreIsUndone(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	n.says(n.deploy("shop", "services: {db: {<<: *app, volumes: [/data], x-corebox: {backup: {"+v.settings("db")+", live: true, trial: off}}}}"))
	n.says(backUp)
	for _, revision := range []string{"2", "3", "4"} {
		n.inside("db", "echo before"+revision+" >/data/rows")
		n.says(restore)
	}
	n.says(restore+"--undo --dry-run 2>&1", "--undo --revision 2", "--undo --revision 3")
	n.says(restore + "--undo --revision 2")
	require.Equal(t, "before2", n.inside("db", "cat /data/rows"))
	n.sh("rm -r $(dirname $(grep -rl before3 boxd/volumes))")
	n.refuses(restore+"--undo --revision 3", "is gone")
	n.says(restore + "--undo --revision 4")
	require.Equal(t, "before4", n.inside("db", "cat /data/rows"))
}

func TestInANewClusterADatabaseOutlastsItsClients(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	l := v.newLab()
	write := func(n *node, password string) string {
		return n.deploy("shop", `
volumes: {uploads: }
x-client: &client {<<: *app, environment: [PASSWORD=`+password+`]}
services:
  db:
    <<: *client
    command: [sh, -c, 'test -e /data/role || echo $$PASSWORD >/data/role; exec httpd -f -h /data']
    healthcheck: {test: wget -qO- http://127.0.0.1/role, interval: 1s}
    volumes: [/data]
    x-corebox: {backup: {`+v.settings("db")+`, live: true, trial: off}}
  migrate:
    <<: *client
    command: [sh, -c, 'wget -qO- http://db/role | grep -qx $$PASSWORD']
    depends_on: {db: {condition: service_healthy}}
  web:
    <<: *client
    volumes: ['uploads:/uploads']
    depends_on: {migrate: {condition: service_completed_successfully}}
    x-corebox: {backup: {`+v.settings("web")+`, live: true, trial: off}}
  worker:
    <<: *client
    command: [sh, -c, 'wget -qO- http://db/role | grep -qx $$PASSWORD && exec sleep 9999']
    healthcheck: {test: cat /version, interval: 1s}
    depends_on: {db: {condition: service_healthy}}`)
	}
	l.first.says(write(l.first, "earlier"))
	l.first.inside("web", "echo photo >/uploads/1")
	l.first.says(backUp)
	l.first.PowerOff()
	l.first.sh("box ps -q | xargs box kill")

	next := newLab(t, "role=shop")
	next.registry = l.registry
	n := next.first
	deploy := write(n, "later")
	t.Log(n.refuses("cd shop; appctl restore --yes", "other values of PASSWORD", "runs without migrate, web, worker"))
	require.Equal(t, "earlier", n.inside("db", "cat /data/role"))
	n.refuses("appctl status -p shop", "shop: failing", "which failed to start on the restored data", "since the restore")
	n.says("appctl exec -p shop db sh -c 'echo later >/data/role'; appctl start -p shop")
	n.runs("shop-db-1 shop-web-1 shop-worker-1")
	n.says(deploy)
	require.Equal(t, "photo", n.inside("web", "cat /uploads/1"))
}
