//go:build full

package helper_test

import (
	"io"
	"net"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestForward(t *testing.T) {
	t.Parallel()
	prefix, err := exec.Command("sh", "../../../scripts/e2e/application/testdata/conda.sh", "redis-server=8.8.0").Output()
	require.NoError(t, err)
	bin := strings.TrimSpace(string(prefix)) + "/bin/"
	l := newLab(t, "role=shop")
	n, w := l.first, &node{Node: l.Add(), t: t}
	w.Env = []string{"COREBOX_ROOT=", "NODECTL_CREDENTIALS=" + w.Root.Path("ci")}
	n.MustRun("nodectl", "credentials", "ci", "--group", "shop", "--exec", "--dir", w.Root.Path("ci"))
	n.pushPrograms("redis:1", "", "-c 'STOPSIGNAL KILL'", bin+"redis-server", bin+"../lib/libssl.so.3", bin+"../lib/libcrypto.so.3", "/usr/bin/env")
	deploy := func(version string) {
		n.says(n.deploy("shop", `
services:
  db:
    image: 127.0.0.1:5000/redis:1
    environment: [VERSION=`+version+`, LD_LIBRARY_PATH=`+bin+`../lib]
    command: [sh, -c, 'echo $$VERSION >/version; httpd -p $$(hostname -i):80; nc -ll -p 7 -e wc -c & exec `+bin+`redis-server --bind 127.0.0.1']`))
	}
	deploy("one")
	forward, said := w.begin("exec appctl -p shop forward db 6379 8080:80 7007:7 9")
	awaitLine(t, said, "forwarding 127.0.0.1:9 to db:9")
	require.NotRegexp(t, `0\.0\.0\.0:\d|\*:\d`, w.sh("ss -Hltn"))
	w.refuses("appctl -p shop forward db 6379", "address already in use", ":6379")

	t.Log("a server on the container's localhost, one on its address, and none")
	w.await("PONG", bin+"redis-cli ping")
	w.says("head -c 5000000 /dev/zero | "+bin+"redis-cli -x set large; "+bin+"redis-cli get large | wc -c", "OK 5000001")
	w.says(bin+"redis-benchmark -c 100 -n 2000 -t incr -q >/dev/null; "+bin+"redis-cli get counter:__rand_int__", "2000")
	w.says("busybox wget -qO- 127.0.0.1:8080/version", "one")
	w.refuses(bin + "redis-cli -p 9 ping")
	awaitLine(t, said, "nothing listens on the port 9 in shop-db-1")
	require.Equal(t, 1, strings.Count(n.Log("noded"), "verb=forward"), "all connections share a session")
	require.Regexp(t, `6379.*user=ci verb=forward`, n.Log("noded"))

	t.Log("half-close")
	conn, err := w.Dial(t.Context(), "tcp", "127.0.0.1:7007")
	require.NoError(t, err)
	_, err = io.WriteString(conn, "12345")
	require.NoError(t, err)
	require.NoError(t, conn.(*net.TCPConn).CloseWrite())
	count, err := io.ReadAll(conn)
	require.NoError(t, err)
	require.NoError(t, conn.Close())
	require.Equal(t, "5\n", string(count))

	t.Log("the container is replaced, stopped and started")
	deploy("two")
	awaitLine(t, said, "has stopped; open connections have ended")
	w.await("two", "busybox wget -qO- 127.0.0.1:8080/version")
	n.says("appctl -p shop stop --yes")
	awaitLine(t, said, "has stopped")
	w.refuses(bin + "redis-cli ping")
	awaitLine(t, said, "no node runs shop/db")
	n.says("appctl -p shop start --yes")
	w.await("PONG", bin+"redis-cli ping")

	t.Log("Ctrl-C ends it, with a connection open")
	subscriber, heard := w.begin("exec " + bin + "redis-cli subscribe news")
	awaitLine(t, heard, "news")
	require.NoError(t, forward.Process.Signal(syscall.SIGINT))
	require.NoError(t, forward.Wait())
	require.Error(t, subscriber.Wait())
	n.await("the client has disconnected", "cat noded.log")
}
