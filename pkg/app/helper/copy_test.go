//go:build full

package helper_test

import (
	"bufio"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const cp = "appctl -p shop cp "

// begin starts a command, and returns the lines of both of its outputs.
func (n *node) begin(command string) (*exec.Cmd, *bufio.Reader) {
	cmd := n.Command("sh", "-c", "exec 2>&1; "+command)
	output, err := cmd.StdoutPipe()
	require.NoError(n.t, err)
	require.NoError(n.t, n.Start(cmd))
	return cmd, bufio.NewReader(output)
}

func TestCopy(t *testing.T) {
	t.Parallel()
	l := newLab(t, "role=shop")
	n := l.first
	n.sh(`mkdir bare; cp /bin/busybox bare/sleep; image=127.0.0.1:5000/bare:1; tar -C bare -c . | box import -c 'STOPSIGNAL KILL' - $image; box push $image`)
	n.says(n.deploy("shop", `
services:
  web: {<<: *app, user: '70:71', volumes: ['data:/data', /anonymous], tmpfs: [/run]}
  bare: {image: '127.0.0.1:5000/bare:1', command: /sleep 9999, read_only: true, volumes: ['data:/data', 'data:/fixed:ro']}
  many: {<<: *app, scale: 2}
  tool: {<<: *app, scale: 0, volumes: ['tools:/tools', /scratch]}
volumes: {data: , tools: }`))
	n.says(n.deploy("blog", "services: {web: *app}"))
	inWeb := "box exec -u 0 shop-web-1 busybox "
	n.sh("mkdir -p tree/sub out; echo one >tree/a; head -c 20000000 /dev/urandom >tree/sub/large; ln -s a tree/link; chown -R 12:34 tree; chmod 700 tree")

	t.Log("Docker's rules, in both directions")
	n.says(cp+"tree bare:/data 2>&1", "copied to bare:/data/tree")
	n.says(cp + "tree web:data/renamed; " + cp + "tree/. web:/anonymous; " + cp + "tree/a web:/data/b; " + cp + "-a -L tree/link web:/data/")
	n.says(inWeb+"stat -c '%n %u:%g %a %F' /anonymous /data/renamed /data/b /data/link /anonymous/link",
		"/anonymous 0:0 755 directory /data/renamed 12:34 700 directory /data/b 12:34 644 regular file /data/link 70:71 644 regular file /anonymous/link 12:34 777 symbolic")
	n.sh(cp + "bare:/data/tree out; " + cp + "web:/anonymous/. out/content; diff -r tree out/tree; diff -r tree out/content")
	n.says(cp+"-a web:/data/renamed out; "+cp+"-L web:/data/tree/link out; stat -c '%u %F' out/tree/a out/renamed out/renamed/a out/link", "0 regular file 12 directory 12 regular file 0 regular file")
	n.says(cp+"web:/data/tree - | tar -t | sort", "tree tree/a tree/link tree/sub tree/sub/large")
	n.says(cp+"many:/ - | tar -t", "bin/busybox")
	n.says("tar -C tree -cz a | "+cp+"- web:/data; "+inWeb+"cat /data/a", "one")
	n.says(inWeb+"ln -s /data/tree /data/current; "+cp+"tree/a web:/data/current/c; "+cp+"out/link web:/data/current; "+inWeb+"cat /data/tree/c /data/tree/link", "one one")
	n.says("mkdir data; echo two >data/d; "+cp+"data bare:/; "+inWeb+"cat /data/d", "two")
	n.says(cp+"tree/a many:/tmp 2>&1; box exec shop-many-1 cat /tmp/a; box exec shop-many-2 cat /tmp/a", "lost when the container is replaced one one")

	t.Log("what is refused changes nothing")
	n.refuses(cp+"web:/absent out", "service web has no /absent")
	n.refuses(cp+"absent web:/data", "no such file")
	n.refuses(cp+"tree/a absent:/data", "no node runs shop/absent")
	n.refuses(cp+"tree web:/data/b", "cannot copy a directory to the file")
	n.refuses(cp+"tree/a web:/data/absent/", "there is no directory")
	n.refuses(cp+"tree/a bare:/fixed", "read-only")
	n.refuses(cp+"tree/a web:/run", "only in memory")
	n.refuses(cp+"web:/proc/1 out", "only in memory")
	n.refuses("tar -c tree | "+cp+"- web:/data/b", "goes into a directory")
	n.refuses("tar -cP $PWD/tree/a | "+cp+"- web:/data", "outside what is copied")
	n.refuses("echo changed >b; tar -c b tree | head -c 1024 | "+cp+"- web:/data", "nothing has changed", "incomplete")
	n.says(inWeb+"cat /data/b", "one")

	t.Log("a stopped service, with and without a container")
	n.says("appctl -p shop stop web bare --yes; echo stopped >f; " + cp + "f web:/data; " + cp + "f web:/anonymous")
	n.says(cp+"web:/data/f - | tar -xO", "stopped")
	n.sh("box rm shop-web-1")
	n.says("echo gone >g; "+cp+"g web:/anonymous; "+cp+"g web:/data; "+cp+"web:/anonymous/f - | tar -xO", "stopped")
	n.refuses(cp+"g web:/tmp", "none of its volumes has /tmp/g")
	n.refuses(cp+"g tool:/scratch", "none of its volumes has /scratch/g")
	n.says(cp+"g tool:/tools; appctl -p shop run tool cat /tools/g", "gone")
	require.NotContains(t, n.sh("box ps -a"), "-cp-")
	n.says("appctl -p shop start --yes; "+inWeb+"cat /anonymous/f /anonymous/g /data/g", "stopped gone gone")

	t.Log("the permission and the log are those of exec")
	for _, options := range []string{"--role reader", "--group shop", "--group blog --exec"} {
		n.sh("nodectl credentials other " + options)
		n.refuses(cp+"--credentials other web:/data/f out", "permission denied")
		n.refuses("appctl -p shop forward --credentials other web :80", "permission denied")
	}
	n.sh("nodectl credentials ci --group shop --exec; " + cp + "--credentials ci f web:/data/ci; " + cp + "--credentials ci web:/data/ci out")
	require.Regexp(t, `(?s)upload[^\n]*/data/ci[^\n]*user=ci verb=cp.*download[^\n]*/data/ci[^\n]*user=ci verb=cp`, n.Log("noded"))
}

func TestAnUploadWaitsForAMove(t *testing.T) {
	t.Parallel()
	l := newLab(t, "role=shop")
	n1 := l.first
	n1.says(n1.deploy("shop", "services: {web: {<<: *app, volumes: [/data]}}"))
	n2 := l.join()
	n1.sh("echo one >a; mkfifo release")

	t.Log("it waits for the lock of moves, backups and restores, and Ctrl-C then copies nothing")
	local := projectdir.Local{Root: string(n1.Root), Group: "shop"}
	holder, said := n1.begin("flock " + local.Path(project.DataLock) + " sh -c 'echo locked; cat release'")
	awaitLine(t, said, "locked")
	upload, said := n1.begin("exec " + cp + "a web:/data")
	awaitLine(t, said, "waiting for another move")
	require.NoError(t, upload.Process.Signal(syscall.SIGINT))
	require.Error(t, upload.Wait())
	n1.await("the client has disconnected", "cat noded.log")
	n1.sh(": >release")
	require.NoError(t, holder.Wait())
	require.Empty(t, n1.inside("web", "busybox ls /data"))

	t.Log("the data leaves while the upload is on its way")
	upload, said = n1.begin("(cat release; tar -c a) | " + cp + "- web:/data")
	n1.await(`\"upload\" \".\"`, "cat noded.log")
	n1.says("appctl -p shop move web --to n2 --yes; : >release")
	awaitLine(t, said, "has left this node, so nothing was copied")
	require.Error(t, upload.Wait())
	n1.sh(cp + "a web:/data")
	require.Equal(t, "one", n2.inside("web", "cat /data/a"))
}

func TestCopyFromASnapshot(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	postgres(t).push(n)
	n.says(n.deploy("shop", `
services:
  web: {<<: *app, volumes: ['site:/var/my-site', 'uploads:/var/my-site/sub/uploads']}
  db: {image: '127.0.0.1:5000/db:1', environment: [POSTGRES_PASSWORD=of-root, POSTGRES_DB=shop], volumes: [/var/lib/postgresql/data]}
  own: {<<: *app, volumes: [/data], x-corebox: {backup: {`+v.settings("own")+`, dump: echo rows, restore: 'cat >/data/rows'}}}
volumes: {site: , uploads: }`))
	n.await("CREATE TABLE", "box exec -e PGPASSWORD=of-root shop-db-1 psql -h 127.0.0.1 -U postgres shop -c 'create table canary ()'")
	n.inside("web", `cd /var/my-site; echo early >'a "b" [c]'; echo photo >sub/uploads/p; busybox ln -s p sub/uploads/link; busybox mkdir empty; busybox chown 12 sub/uploads/p`)
	n.refuses(cp+"--snapshot latest web:/var/my-site .", "has no backup")
	n.says(v.setting())
	first := n.snapshots("web")[0].ID[:8]
	n.inside("web", `echo late >'/var/my-site/a "b" [c]'`)
	n.says("appctl -p shop backup web own; nodectl credentials ci --group shop --exec")
	n.inside("web", `echo live >'/var/my-site/a "b" [c]'`)

	const file = ` 'web:/var/my-site/a "b" [c]' `
	n.says(cp+"--snapshot "+first+file+"1; "+cp+"--credentials ci --snapshot latest"+file+"2; "+cp+file+"3; cat 1 2 3", "early late live")
	n.says("appctl -p shop stop web --yes; "+cp+"-a --snapshot latest web:/var all; cat all/my-site/sub/uploads/link; stat -c %u all/my-site/sub/uploads/p; ls -d all/*/empty", "photo 12")
	n.says(cp+"--snapshot latest web:/var/my-site/sub/. - | tar -t", "uploads/p")
	n.says(cp+"--snapshot latest web:/var/my-site/sub/uploads/link .; readlink link", "p")
	n.says(cp+"--snapshot latest web:/var/my-site/empty .; ls -d empty/", "empty/")
	n.refuses(cp+"--snapshot latest web:/var/my-site/absent .", "the snapshot has no /var/my-site/absent")
	n.refuses(cp+"--snapshot latest web:/var/my-site/absent/file .", "the snapshot has no /var/my-site/absent/file")
	n.refuses(cp+"--snapshot latest web:/version .", "in none of the snapshot's volumes", `"/var/my-site"`)
	n.says(cp+"--snapshot "+first+" db:/var/lib/postgresql/data same; ls same", "PG_VERSION") // an ID names its whole backup

	t.Log("dumps")
	n.refuses(cp+"--snapshot latest --dump web .", "the snapshot has no dump")
	n.says(cp+"--snapshot latest --dump db .; stat -c %a db.dump; grep canary db.dump", "600", "CREATE TABLE public.canary")
	n.says(cp+"--snapshot latest db:/var/lib/postgresql/data .; ls data", "PG_VERSION")
	require.Equal(t, "rows", n.sh(cp+"--snapshot latest --dump own - 2>/dev/null"))

	t.Log("a repository that has lost data gives no file")
	n.sh("find " + v.dir + "/shop/data -type f -size +0 | xargs truncate -s 10")
	n.refuses(cp + "--snapshot latest web:/var/my-site damaged")
	require.NotRegexp(t, "damaged|appctl-cp|restic:1", n.sh("ls -A; box ps -a"))
}
