//go:build full

package database

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/moby/moby/api/pkg/stdcopy"
	api "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A host stands in for boxd. Its one container is a real server, and it runs clients beside that.
type host struct {
	client.APIClient
	t         *testing.T
	dir, path string
	pid       int
	clients   sync.Map // an *exec.Cmd for each ID
	env       []string // of the container
	isCopy    bool     // it loads dumps as if they came from another application
}

// serve runs a script that ends with the exec of a server. It has the programs of some packages of conda-forge.
func serve(t *testing.T, script string, packages ...string) *host {
	need.Root(t)
	dirs, _ := filepath.Glob("/usr/lib/postgresql/*/bin") // the pattern is valid
	for _, name := range packages {
		prefix, err := exec.Command("sh", "../../../../scripts/e2e/application/testdata/conda.sh", name).Output()
		require.NoError(t, err)
		dirs = append(dirs, strings.TrimSpace(string(prefix))+"/bin")
	}
	dir, err := os.MkdirTemp("", "server") // the server's user cannot enter the test's directory
	require.NoError(t, err)
	require.NoError(t, os.Chmod(dir, 0o777))
	h := &host{t: t, dir: dir, path: "PATH=" + strings.Join(append(dirs, "/usr/sbin:/usr/bin"), ":")}
	server := h.command("sh", "-ec", script)
	server.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: unix.SIGKILL}
	require.NoError(t, server.Start())
	h.pid = server.Process.Pid
	t.Cleanup(func() {
		require.NoError(t, unix.Kill(h.pid, unix.SIGQUIT))
		defer time.AfterFunc(time.Second, func() { _ = unix.Kill(-h.pid, unix.SIGKILL) }).Stop() // it may have exited
		_ = server.Wait()                                                                        // it has got a signal
		_ = unix.Kill(-h.pid, unix.SIGKILL)                                                      // what a script that was still setting up has left, if anything
		require.NoError(t, os.RemoveAll(dir))
	})
	require.Eventually(t, func() bool {
		c, _ := inspect(t.Context(), h, "") // a host does not fail
		return len(c.servers) == 1 && len(c.others) == 0
	}, 3*time.Minute, 50*time.Millisecond)
	h.find()
	return h
}

func (h *host) command(words ...string) *exec.Cmd {
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir, cmd.Env = h.dir, []string{h.path}
	return cmd
}

func (h *host) sh(script string) string {
	output, err := h.command("sh", "-ec", script).CombinedOutput()
	require.NoError(h.t, err, "%s", output)
	return strings.TrimSpace(string(output))
}

func (h *host) find() *Server {
	servers, err := Find(h.t.Context(), h, "")
	require.NoError(h.t, err)
	require.Len(h.t, servers, 1)
	return servers[0]
}

func (h *host) copyTo(other *host) {
	var dump bytes.Buffer
	from, to := h.find(), other.find()
	require.NoError(h.t, from.Dump(h.t.Context(), &dump, h.t.Logf))
	to.notef = h.t.Logf
	require.NoError(h.t, to.kind.load(h.t.Context(), to, Loading{Description: from.Description, IsCopy: other.isCopy}, &dump))
}

func (h *host) ContainerInspect(context.Context, string, client.ContainerInspectOptions) (found client.ContainerInspectResult, _ error) {
	found.Container = api.InspectResponse{State: &api.State{Running: true, Pid: h.pid}, Config: &api.Config{Env: append(h.env, h.path)}, HostConfig: &api.HostConfig{}}
	return found, nil
}

func (h *host) ExecCreate(_ context.Context, _ string, o client.ExecCreateOptions) (created client.ExecCreateResult, _ error) {
	cmd := h.command(o.Cmd...)
	cmd.Env = append(cmd.Env, o.Env...)
	created.ID = rand.Text()
	h.clients.Store(created.ID, &hostedClient{Cmd: cmd, hasExited: make(chan struct{})})
	return created, nil
}

type hostedClient struct {
	*exec.Cmd
	hasExited chan struct{}
}

func (h *host) client(id string) *hostedClient {
	found, _ := h.clients.Load(id) // ExecCreate has stored it
	return found.(*hostedClient)
}

func (h *host) ExecAttach(_ context.Context, id string, _ client.ExecAttachOptions) (attached client.ExecAttachResult, _ error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	require.NoError(h.t, err)
	ours, theirs := os.NewFile(uintptr(pair[0]), ""), os.NewFile(uintptr(pair[1]), "")
	conn, err := net.FileConn(ours)
	require.NoError(h.t, err)
	require.NoError(h.t, ours.Close())
	c := h.client(id)
	c.Stdin, c.Stdout, c.Stderr = theirs, frames{theirs, stdcopy.Stdout}, frames{theirs, stdcopy.Stderr}
	go func() {
		_ = c.Run() // ExecInspect has its exit code
		close(c.hasExited)
		_ = theirs.Close() // the caller notices a failure
	}()
	attached.HijackedResponse = client.NewHijackedResponse(conn, "")
	return attached, nil
}

func (h *host) ExecInspect(_ context.Context, id string, _ client.ExecInspectOptions) (client.ExecInspectResult, error) {
	c := h.client(id)
	<-c.hasExited
	return client.ExecInspectResult{ExitCode: c.ProcessState.ExitCode()}, nil
}

type frames struct {
	to     io.Writer
	stream stdcopy.StdType
}

func (f frames) Write(p []byte) (int, error) {
	header := binary.BigEndian.AppendUint32([]byte{byte(f.stream), 0, 0, 0}, uint32(len(p)))
	_, err := f.to.Write(append(header, p...))
	return len(p), err
}

const (
	asPostgres  = "setpriv --reuid postgres --regid postgres --clear-groups "
	runPostgres = "exec " + asPostgres + `postgres -D data -k "$PWD" -c listen_addresses= -c fsync=off`
	newPostgres = asPostgres + "initdb --no-sync --wal-segsize 1 data; " + runPostgres
	psql        = `psql -XAtq -v ON_ERROR_STOP=1 -h "$PWD" -U postgres `
)

func TestADumpOfPostgresHasAllDatabases(t *testing.T) {
	h, other := serve(t, newPostgres), serve(t, newPostgres)
	h.sh(psql + "-c 'create database archive'")
	h.sh(psql + "archive -c 'create table t as select 7' -c 'alter database archive set default_transaction_read_only = on'")
	h.copyTo(other)
	require.Equal(t, "7\non", other.sh(psql+"archive -c 'table t' -c 'show default_transaction_read_only'"))

	h.sh(psql + "-c 'alter database archive allow_connections false'")
	require.Equal(t, Pause, h.find().Method)
}

// eachMySQL runs a test with MariaDB and with MySQL. That gets a function that starts a server, and a client's command.
func eachMySQL(t *testing.T, test func(t *testing.T, start func() *host, query string)) {
	const options = ` --no-defaults --user=root --datadir="$PWD/data"`
	for _, c := range []struct {
		server, setUp, client string
		packages              []string
	}{
		{"mariadbd", "mariadb-install-db" + options, "mariadb", nil},
		{"mysqld", "mysqld" + options + " --initialize-insecure", "mysql", []string{"mysql-server=9.6.0", "mysql-client=9.6.0"}},
	} {
		t.Run(c.server, func(t *testing.T) {
			script := c.setUp + "; exec " + c.server + options + ` --socket="$PWD/socket" --skip-networking --loose-mysqlx=OFF`
			test(t, func() *host { return serve(t, script, c.packages...) }, c.client+" --no-defaults -N -S socket -e ")
		})
	}
}

func TestADumpOfMySQLHasAllRows(t *testing.T) {
	eachMySQL(t, func(t *testing.T, start func() *host, query string) {
		h, other := start(), start()
		h.sh(query + "'create database Sys; create table Sys.t select 7'")
		require.Equal(t, 1, h.find().Tables)
		h.copyTo(other)
		require.Equal(t, "7", other.sh(query+"'select * from Sys.t'"))

		h.sh(query + "'set global sql_select_limit = 1000'")
		require.Equal(t, Pause, h.find().Method)
	})
}

func TestADumpOfMongoDBHasAllCollections(t *testing.T) {
	h := serve(t, `mkdir data; exec mongod --dbpath data --port 0 --nounixsocket`, "mongodb=8.0.23", "mongo-tools=100.13.0")
	insert := "echo '{}' | mongoimport --host " + h.find().listeners.ports[0].String() + " -c things -d "
	h.sh(insert + "shop")
	require.Equal(t, Dump, h.find().Method)
	h.sh(insert + "local")
	require.Equal(t, Pause, h.find().Method)
}

func TestRedisIsStoppedOnlyIfItNeedsASaveThatItRefuses(t *testing.T) {
	const withoutAdmin = "--user default on nopass '~*' +@all -@admin"
	for options, want := range map[string]Method{
		"":                                 SaveFirst,
		"--rename-command CONFIG ''":       SaveFirst,
		"--rename-command BGSAVE ''":       Stop,
		withoutAdmin:                       Stop,
		"--appendonly yes " + withoutAdmin: SaveFirst,
	} {
		s := serve(t, `exec redis-server --port 0 --unixsocket "$PWD/socket" `+options, "redis-server=8.8.0").find()
		require.Equal(t, want, s.Method, options)
		require.NoError(t, s.Save(t.Context()), options)
	}
}
