package guestagent

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/mountinfo"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// newAgent returns an agent that sees no file system of the host and runs no program.
func newAgent(t testing.TB) (a *Agent, commands *[]string) {
	commands = new([]string)
	a = &Agent{root: t.TempDir(), mounts: func() ([]mountinfo.Mount, error) { return nil, nil }}
	a.run = func(command ...string) error {
		*commands = append(*commands, command[len(command)-1])
		return nil
	}
	for _, dir := range []string{"run/guestd", "usr/lib"} {
		require.NoError(t, os.MkdirAll(filepath.Join(a.root, dir), 0o755))
	}
	require.NoError(t, os.WriteFile(filepath.Join(a.root, "usr/lib/os-release"), []byte("ID=corebox\nPRETTY_NAME=\"corebox 1\"\n"), 0o644))
	return a, commands
}

func exchange(t testing.TB, a *Agent, input string) string {
	t.Helper()
	var output bytes.Buffer
	port := struct {
		io.Reader
		io.Writer
	}{strings.NewReader(input), &output}
	if err := a.Serve(port); !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	return output.String()
}

func expect(t *testing.T, a *Agent, command, want string) {
	t.Helper()
	if got := exchange(t, a, `{"execute":"guest-`+command+`"}`); !strings.Contains(got, want) {
		t.Errorf("%s: got %s, want %s", command, got, want)
	}
}

func TestFraming(t *testing.T) {
	const ping, pong = `{"execute":"guest-ping"}`, `{"return":{}}` + "\n"
	a, _ := newAgent(t)
	for input, want := range map[string]string{
		ping + ping + "\r\n" + ping: pong + pong + pong,
		`{"execute":"guest-sync-delimited","arguments":{"id":123456789012}}` + "\n" + `{"execute":"guest-ping","arguments":{}}` + "\n": "\xff" + `{"return":123456789012}` + "\n" + pong,
		`{"execute":"guest-ping","arguments":null}`: pong,
		`{"execute":"guest-ping","id":"}\"{"}`:      `{"return":{},"id":"}\"{"}` + "\n",
		`{"execute":"guest-p` + "\xff" + ping:       pong,
	} {
		if got := exchange(t, a, input); got != want {
			t.Errorf("%q: got %q, want %q", input, got, want)
		}
	}
	for input, want := range map[string]string{
		`{"execute":}`:                                          genericError,
		`{"execute":"guest` + "\n":                              genericError,
		`{"execute":"guest-sync"}`:                              "id is missing",
		`{"execute":"guest-ping","arguments":{"x":1}}`:          "unknown field",
		`{"execute":"guest-shutdown","arguments":{"mode":"x"}}`: "unknown mode",
		`{"id":"` + strings.Repeat("x", maxMessage) + `"}`:      "longer than",
	} {
		first, rest, _ := strings.Cut(exchange(t, a, input+ping), "\n")
		if !strings.Contains(first, want) || rest != pong {
			t.Errorf("%.60q: got %q and then %q", input, first, rest)
		}
	}
}

func TestCommands(t *testing.T) {
	a, commands := newAgent(t)
	name, err := os.Hostname()
	require.NoError(t, err)
	expect(t, a, "get-host-name", `{"host-name":"`+name+`"}`)
	expect(t, a, "get-osinfo", `"id":"corebox","pretty-name":"corebox 1"`)
	expect(t, a, "get-timezone", `{"zone":"UTC","offset":0}`)
	expect(t, a, "network-get-interfaces", `{"name":"lo","hardware-address":"00:00:00:00:00:00","ip-addresses":[{"ip-address":"127.0.0.1","ip-address-type":"ipv4","prefix":8}`)
	expect(t, a, "info", `{"name":"guest-shutdown","enabled":true,"success-response":false}`)
	for _, refused := range []string{"exec", "exec-status", "file-open", "file-write", "set-user-password", "ssh-add-authorized-keys"} {
		expect(t, a, refused, commandNotFound)
	}
	output := exchange(t, a, `{"execute":"guest-shutdown"}{"execute":"guest-shutdown","arguments":{"mode":"reboot"}}`)
	if output != "" || !slices.Equal(*commands, []string{"poweroff.target", "reboot.target"}) {
		t.Errorf("shutting down answered %q and started %q", output, *commands)
	}
}

// mountExt4 makes a file system of the test's own, at two paths, the only one that an agent sees.
func mountExt4(t *testing.T, a *Agent) (dir string) {
	need.Root(t)
	top := t.TempDir()
	script := `mkdir a b; mke2fs -q -t ext4 image 8M; mount -o loop image a; mount --bind a b`
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = top
	t.Cleanup(func() {
		_, err := a.thaw()
		require.NoError(t, errors.Join(err, unix.Unmount(top+"/b", unix.MNT_DETACH), unix.Unmount(top+"/a", unix.MNT_DETACH)))
	})
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	a.mounts = func() ([]mountinfo.Mount, error) {
		all, err := mountinfo.Self()
		return slices.DeleteFunc(all, func(m mountinfo.Mount) bool { return !strings.HasPrefix(m.Path, top+"/") }), err
	}
	return top + "/a"
}

func TestFreeze(t *testing.T) {
	a, _ := newAgent(t)
	dir := mountExt4(t, a)
	f, err := os.Open(dir)
	require.NoError(t, err)
	defer func() { _ = f.Close() }()
	wantFrozen := func(want bool) {
		t.Helper()
		err := unix.IoctlSetInt(int(f.Fd()), freezeRequest, 0)
		if err == nil {
			require.NoError(t, unix.IoctlSetInt(int(f.Fd()), thawRequest, 0))
		}
		if errors.Is(err, unix.EBUSY) != want {
			t.Fatalf("frozen should be %v; freezing it gives %v", want, err)
		}
	}
	expect(t, a, "get-fsinfo", `"mountpoint":"`+dir+`","type":"ext4"`)
	expect(t, a, "fstrim", `{"paths":[{"path":"`+dir+`",`)
	if got := exchange(t, a, `{"execute":"guest-fsfreeze-freeze-list","arguments":{"mountpoints":["/other"]}}`); got != `{"return":0}`+"\n" {
		t.Errorf("freezing another path: %s", got)
	}
	expect(t, a, "fsfreeze-status", "thawed")

	expect(t, a, "fsfreeze-freeze", `{"return":1}`)
	wantFrozen(true)
	restarted := &Agent{root: a.root, mounts: a.mounts, run: a.run}
	expect(t, restarted, "fsfreeze-status", "frozen")
	expect(t, restarted, "shutdown", "disabled while")
	expect(t, restarted, "fsfreeze-thaw", `{"return":1}`)
	wantFrozen(false)
	expect(t, a, "fsfreeze-thaw", `{"return":0}`)

	expect(t, a, "fsfreeze-freeze", `{"return":1}`)
	require.NoError(t, a.Close())
	wantFrozen(false)
}

// Whatever came before, a client can synchronize. The fuzzer runs no command but that one.
// A file system whose disk has failed cannot be opened.
func TestBrokenFileSystem(t *testing.T) {
	a, _ := newAgent(t)
	mountExt4(t, a)
	expect(t, a, "fsfreeze-freeze", `{"return":1}`)
	working := a.mounts
	a.mounts = func() ([]mountinfo.Mount, error) {
		mounts, err := working()
		return slices.Insert(mounts, 0, mountinfo.Mount{Source: "/dev/broken", SuperOptions: "rw", Path: "/dev/null/broken"}), err
	}
	expect(t, a, "fsfreeze-thaw", `{"return":1}`)
	expect(t, a, "fsfreeze-freeze", "cannot open /dev/null/broken")
	expect(t, a, "fsfreeze-status", "thawed")
	expect(t, a, "get-fsinfo", `"type":"ext4"`)
	a.mounts = working
}

func FuzzMessage(f *testing.F) {
	f.Add([]byte(`{"execute":"guest-ping","id":{"a":"\\"}}`))
	f.Add([]byte(`{{"\`))
	f.Fuzz(func(t *testing.T, junk []byte) {
		const sync = `{"execute":"guest-sync","arguments":{"id":1}}`
		input := bytes.NewReader(slices.Concat(junk, []byte{sentinel}, []byte(sync)))
		var last []byte
		for input.Len() > 0 {
			last, _ = nextMessage(input)
			var r request
			if decode(last, &r) == nil && !json.Valid(encode(response{ID: r.ID})) {
				t.Errorf("the ID %q gives no response", r.ID)
			}
		}
		if string(last) != sync {
			t.Errorf("the last message is %q", last)
		}
	})
}
