package become

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/tty"
)

// connect returns the two ends of a connection that a user has made.
func connect(t *testing.T, uid int) (client, server *net.UnixConn) {
	t.Helper()
	var fds [2]int
	made := make(chan error)
	go func() {
		runtime.LockOSThread() // for good: the thread ends with its changed identity
		const keep = ^uintptr(0)
		if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, keep, uintptr(uid), keep); errno != 0 {
			made <- errno
			return
		}
		var err error
		fds, err = unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		made <- err
	}()
	require.NoError(t, <-made)
	open := func(fd int) *net.UnixConn {
		file := os.NewFile(uintptr(fd), "socket")
		conn, err := net.FileConn(file)
		require.NoError(t, errors.Join(err, file.Close()))
		t.Cleanup(func() { _ = conn.Close() }) // the test may have closed it
		return conn.(*net.UnixConn)
	}
	return open(fds[0]), open(fds[1])
}

// serve sends a request, and returns the client's end and the command's output.
func serve(t *testing.T, root fs.FS, uid int, r Request) (*net.UnixConn, *bufio.Reader) {
	t.Helper()
	client, conn := connect(t, uid)
	output, input, err := os.Pipe()
	require.NoError(t, err)
	require.NoError(t, send(client, r, [3]*os.File{os.Stdin, input, input}))
	require.NoError(t, input.Close())
	server := Server{Root: root, Group: "wheel", Log: logrus.New()}
	server.Log.Out = io.Discard
	served := make(chan error, 1)
	go func() { served <- errors.Join(server.Serve(conn), conn.Close()) }()
	t.Cleanup(func() { require.NoError(t, errors.Join(<-served, output.Close())) })
	return client, bufio.NewReader(output)
}

func shell(script string) Request {
	return Request{User: "www", Dir: "/", Command: []string{"/bin/sh", "-c", script}}
}

func TestWhatACallerGetsBack(t *testing.T) {
	workspace(t)
	with := func(shadow fstest.MapFile) fs.FS {
		root := hostWith("")
		root["etc/shadow"] = &shadow
		return root
	}
	plain, ran := hostWith(""), shell("echo ran")
	for name, test := range map[string]struct {
		root            fs.FS
		uid             int
		request         Request
		code            int
		message, output string
	}{
		"an exit code":       {plain, 0, shell("id -u; exit 7"), 7, "", "33\n"},
		"a signal":           {plain, 0, shell("kill -KILL $$"), 137, "", ""},
		"no program":         {plain, 0, Request{Command: []string{"/none"}}, 127, "cannot run", ""},
		"not executable":     {plain, 0, Request{Command: []string{"/etc/passwd"}}, 126, "cannot run", ""},
		"only a check":       {plain, 0, Request{Validate: true, Command: ran.Command}, 0, "", ""},
		"only a list":        {plain, 0, Request{List: true, Command: ran.Command}, 0, "", ""},
		"a failed check":     {hostWith("Defaults !root_sudo"), 0, Request{Validate: true}, 1, "does not let root", ""},
		"a rule against it":  {hostWith("root ALL=(ALL) !ALL"), 0, ran, 1, "may not run", ""},
		"a skipped line":     {hostWith("root ALL"), 0, ran, 0, "syntax error", "ran\n"},
		"no rule":            {plain, 64124, ran, 1, "ops is not in the group wheel", ""},
		"no account":         {plain, 64999, ran, 1, "no such user", ""},
		"an expired account": {with(fstest.MapFile{Data: []byte("root:*:19000:::::1:\n")}), 0, ran, 1, "has expired", ""},
		"unreadable expiry":  {with(fstest.MapFile{Mode: fs.ModeDir}), 0, ran, 1, "cannot check the account", ""},
	} {
		t.Run(name, func(t *testing.T) {
			client, output := serve(t, test.root, test.uid, test.request)
			result, err := await(client)
			text, readErr := io.ReadAll(output)
			require.NoError(t, readErr)
			message := result.Error + result.Warnings
			isExplained := strings.Contains(message, test.message) && (message == "") == (test.message == "")
			if result.Code != test.code || string(text) != test.output || !isExplained || (err != nil) != (result.Error != "") {
				t.Errorf("got %+v, %v, output %q", result, err, text)
			}
		})
	}
}

func TestOnlySomeSignalsReachTheCommand(t *testing.T) {
	workspace(t)
	start := func() (*net.UnixConn, *bufio.Reader) {
		client, output := serve(t, hostWith(""), 0, shell("sh -c 'echo ready; exec sleep 60'; exit"))
		_, err := output.ReadString('\n')
		require.NoError(t, err)
		return client, output
	}
	client, output := start()
	_, err := client.Write([]byte{byte(unix.SIGKILL), byte(unix.SIGTERM)})
	require.NoError(t, err)
	if result, err := await(client); err != nil || result.Code != 128+int(unix.SIGTERM) {
		t.Errorf("got %+v, %v", result, err)
	}
	_, err = io.ReadAll(output) // ends when the shell's child has exited too
	require.NoError(t, err)

	client, output = start()
	require.NoError(t, client.Close()) // a hang-up
	_, err = io.ReadAll(output)
	require.NoError(t, err)
}

func TestWhatTheKernelSaysOfACallerCounts(t *testing.T) {
	const asCaller = "BECOME_TEST_CALLER"
	if os.Getenv(asCaller) != "" {
		result, _ := Ask(os.Getenv(asCaller), shell("echo ran")) // the result has the error
		fmt.Println(result.Error)
		return
	}
	socket := workspace(t) + "/socket"
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket, Net: "unix"})
	require.NoError(t, err)
	screen, line, err := tty.Pair()
	require.NoError(t, errors.Join(err, os.Chmod(socket, 0o777)))
	runtime.LockOSThread() // for good: the callers inherit the flag from this thread
	require.NoError(t, unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
	for want, attributes := range map[string]syscall.SysProcAttr{
		"ran\n":               {Setsid: true, Setctty: true},
		"requires a terminal": {Setsid: true},
		"no new privileges":   {Setsid: true, Setctty: true, Credential: &syscall.Credential{Uid: 64123}},
	} {
		var output strings.Builder
		caller := exec.Command("/proc/self/exe", "-test.run=^"+t.Name()+"$")
		caller.Env, caller.Stdin, caller.Stdout, caller.SysProcAttr = append(os.Environ(), asCaller+"="+socket), line, &output, &attributes
		require.NoError(t, caller.Start())
		conn, err := listener.AcceptUnix()
		require.NoError(t, err)
		server := Server{Root: hostWith("Defaults requiretty"), Group: "wheel", Log: logrus.New()}
		server.Log.Out = io.Discard
		require.NoError(t, errors.Join(server.Serve(conn), conn.Close(), caller.Wait()))
		if !strings.Contains(output.String(), want) {
			t.Errorf("got %q, want %q", &output, want)
		}
	}
	require.NoError(t, errors.Join(listener.Close(), line.Close(), screen.Close()))
}

func TestMalformedRequestsAreRefused(t *testing.T) {
	for _, test := range []struct {
		fds        []int
		size       uint32
		text, want string
	}{
		{[]int{0, 1}, 2, "{}", "three file descriptors"},
		{[]int{0, 1, 2}, maxRequest + 1, "", "bytes"},
		{[]int{0, 1, 2}, 2, "[]", "json"},
	} {
		client, server := connect(t, os.Geteuid())
		_, _, err := client.WriteMsgUnix(append(binary.BigEndian.AppendUint32(nil, test.size), test.text...), unix.UnixRights(test.fds...), nil)
		require.NoError(t, errors.Join(err, client.Close()))
		_, files, err := receive(server)
		if !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%+v: got %v", test, err)
		}
		for _, f := range files {
			require.NoError(t, f.Close())
		}
	}
}

func TestEachRelayedSignalArrives(t *testing.T) {
	workspace(t)
	for _, signal := range []unix.Signal{unix.SIGUSR1, unix.SIGUSR2, unix.SIGCONT} {
		client, output := serve(t, hostWith(""), 0, shell("trap 'exit 7' USR1 USR2 CONT; echo ready; for _ in $(seq 100); do sleep 0.1; done"))
		_, err := output.ReadString('\n')
		require.NoError(t, err)
		_, err = client.Write([]byte{byte(signal)})
		require.NoError(t, err)
		if result, err := await(client); err != nil || result.Code != 7 {
			t.Errorf("%v: got %+v, %v", signal, result, err)
		}
	}
}

func TestOversizedRequestIsNotSent(t *testing.T) {
	client, server := connect(t, os.Geteuid())
	require.NoError(t, server.Close())
	if err := send(client, shell(strings.Repeat("a", maxRequest)), [3]*os.File{os.Stdin, os.Stdout, os.Stderr}); !errors.Is(err, unix.E2BIG) {
		t.Errorf("got %v", err)
	}
}
