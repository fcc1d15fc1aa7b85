package runc_test

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/applets"
	"github.com/corebox-os/corebox/pkg/box/runtime"
	"github.com/corebox-os/corebox/pkg/testbed/clitest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// The whole table, because a container's first process has to find its way past it.
func TestMain(m *testing.M) { clitest.Main(m, applets.Table(), applets.Main) }

// TestContainers runs containers whose root holds nothing but busybox.
func TestContainers(t *testing.T) {
	need.Root(t)
	dir := t.TempDir()
	root := filepath.Join(dir, "state")
	id := "corebox-test-" + filepath.Base(filepath.Dir(dir)) // cgroups are the machine's
	containers := runtime.Runtime{Root: root}
	t.Cleanup(func() {
		if err := containers.Delete(id, true); err != nil {
			t.Error(err)
		}
	})
	// Standard output is a file: a pipe would stay open as long as a detached container.
	runc := func(code int, args ...string) string {
		t.Helper()
		out, err := os.CreateTemp(dir, "out")
		if err != nil {
			t.Fatal(err)
		}
		defer out.Close()
		cmd := exec.Command("runc", append([]string{"--root", root}, args...)...)
		cmd.Stdout, cmd.Stderr = out, out
		err = cmd.Run()
		text, readErr := os.ReadFile(out.Name())
		if cmd.ProcessState == nil || readErr != nil || cmd.ProcessState.ExitCode() != code {
			t.Fatalf("runc %s: %v, want exit code %d\n%s", strings.Join(args, " "), err, code, text)
		}
		return string(text)
	}

	once := bundle(t, filepath.Join(dir, "once"), "/bin/busybox hostname; /bin/busybox pwd; exit 7")
	log := filepath.Join(dir, "log")
	if got := runc(7, "--log", log, "run", "--bundle", once, id); got != "harbour\n/\n" {
		t.Errorf("the container printed %q", got)
	}
	if text, err := os.ReadFile(log); err != nil || strings.Contains(string(text), "level=error") {
		t.Errorf("the log says %q, %v", text, err)
	}
	checkGone(t, id, dir)

	long := bundle(t, filepath.Join(dir, "long"), "exec /bin/busybox sleep 100000")
	pidFile := filepath.Join(dir, "pid")
	runc(0, "create", "--bundle", long, "--pid-file", pidFile, id)
	created := state(t, runc(0, "state", id))
	if pid, err := os.ReadFile(pidFile); err != nil || created.Status != "created" || string(pid) != strconv.Itoa(created.PID) {
		t.Errorf("after create: %+v, PID file %q, %v", created, pid, err)
	}
	runc(0, "start", id)
	if s := state(t, runc(0, "state", id)); s.Status != "running" || s.Bundle != long {
		t.Errorf("after start: %+v", s)
	}
	if len(cgroups(id)) == 0 {
		t.Error("a running container has no cgroup")
	}
	if got := runc(3, "exec", "--env", "SHIP=Vasa", id, "/bin/busybox", "sh", "-c", "echo $SHIP; exit 3"); got != "Vasa\n" {
		t.Errorf("exec printed %q", got)
	}
	runc(1, "delete", id)

	process, err := unix.PidfdOpen(created.PID, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(process)
	runc(0, "kill", id, "CONT")
	runc(0, "kill", "--all", id, "KILL")
	for {
		_, err := unix.Poll([]unix.PollFd{{Fd: int32(process), Events: unix.POLLIN}}, -1)
		if err == nil {
			break
		}
		if !errors.Is(err, unix.EINTR) {
			t.Fatal(err)
		}
	}
	if s := state(t, runc(0, "state", id)); s.Status != "stopped" || s.PID != 0 {
		t.Errorf("after kill: %+v", s)
	}
	runc(0, "delete", id)
	checkGone(t, id, dir)

	runc(0, "run", "--detach", "--bundle", long, id)
	runc(0, "delete", "--force", id)
	checkGone(t, id, dir)
	if got := runc(0, "list", "--quiet"); got != "" {
		t.Errorf("after delete there is still %s", got)
	}
}

// bundle makes one that runs a shell script. Its limits and capabilities are left out:
// not every machine that tests may grant them.
func bundle(t *testing.T, dir, script string) string {
	t.Helper()
	need.Programs(t, "/bin/busybox")
	bin := filepath.Join(dir, "rootfs/bin")
	if err := os.MkdirAll(bin, 0o755); err != nil {
		t.Fatal(err)
	}
	busybox, err := os.ReadFile("/bin/busybox") // of Debian's busybox-static
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(bin, "busybox"), busybox, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := runtime.WriteSpec(dir, false); err != nil {
		t.Fatal(err)
	}
	spec, err := runtime.ReadSpec(dir)
	if err != nil {
		t.Fatal(err)
	}
	spec.Hostname = "harbour"
	spec.Process.Terminal = false
	spec.Process.Args = []string{"/bin/busybox", "sh", "-c", script}
	spec.Process.Rlimits, spec.Process.Capabilities = nil, &specs.LinuxCapabilities{}
	text, err := json.Marshal(spec)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "config.json"), text, 0o644); err != nil {
		t.Fatal(err)
	}
	return dir
}

func state(t *testing.T, text string) (s runtime.State) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
	return s
}

func checkGone(t *testing.T, id, dir string) {
	t.Helper()
	if left := cgroups(id); len(left) > 0 {
		t.Errorf("cgroups are left: %v", left)
	}
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil || strings.Contains(string(mounts), dir) {
		t.Errorf("mounts are left: %v\n%s", err, mounts)
	}
}

// cgroups finds those of a container. Others come and go meanwhile.
func cgroups(id string) (found []string) {
	filepath.WalkDir("/sys/fs/cgroup", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && entry.Name() == id {
			found = append(found, path)
		}
		return nil
	})
	return found
}
