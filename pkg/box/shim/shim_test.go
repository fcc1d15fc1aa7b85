package shim

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/box/runtime"
)

// TestMain lets the test binary be the shim, which buries processes that it did not start.
func TestMain(m *testing.M) {
	if dir := os.Getenv("TEST_SHIM"); dir != "" {
		if err := (&shim{dir: dir, launcher: script}).run(os.Stdin, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// script takes the ID for a script, and starts that without a container.
func script(c *Config, l runtime.Launch) (runtime.Process, error) {
	p, err := os.StartProcess("/bin/sh", []string{"sh", "-c", c.ID}, &os.ProcAttr{Files: l.Streams})
	if err != nil {
		return runtime.Process{}, err
	}
	return runtime.Process{PID: p.Pid}, nil
}

// noLog asks launch for a shim without a log, like that of an exec.
const noLog = "none"

// launch has a shim make a script's process.
func launch(t *testing.T, c Config, script string) (s *Starting, shim int) {
	t.Helper()
	dir := t.TempDir()
	c.ID = script
	if c.Log == noLog {
		c.Log = ""
	} else {
		c.Log = filepath.Join(dir, "log")
	}
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), "TEST_SHIM="+dir)
	s, err := Start(cmd, dir)
	if err == nil {
		_, shim, err = s.Launch(c)
	}
	if err != nil {
		t.Fatal(err)
	}
	return s, shim
}

// start runs a shim for a script.
func start(t *testing.T, c Config, script string) (dir string, ended chan error) {
	t.Helper()
	s, shim := launch(t, c, script)
	if err := s.Begin(); err != nil {
		t.Fatal(err)
	}
	ended = make(chan error, 1)
	go func() {
		var status syscall.WaitStatus
		_, err := syscall.Wait4(shim, &status, 0, nil)
		if status != 0 {
			err = fmt.Errorf("the shim ended with the status %#x", status)
		}
		ended <- err
	}()
	return s.dir, ended
}

func exit(t *testing.T, dir string, ended chan error) (code int) {
	t.Helper()
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	end, err := ReadEnd(dir)
	if err != nil {
		t.Fatal(err)
	}
	if time.Since(end.At) > time.Hour {
		t.Errorf("it ended at %v", end.At)
	}
	return end.Code
}

// records returns what a log holds as "stream:text".
func records(t *testing.T, path string) (all []string) {
	t.Helper()
	file, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	for lines := json.NewDecoder(file); ; {
		var r struct {
			Log, Stream string
			Time        time.Time
		}
		if err := lines.Decode(&r); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, r.Stream+":"+r.Log)
	}
}

func TestLogAndExitCode(t *testing.T) {
	dir, ended := start(t, Config{}, `printf 'a\nb\tä\377'; echo c >&2; exit 7`)
	if code := exit(t, dir, ended); code != 7 {
		t.Errorf("exit code %d", code)
	}
	got := strings.Join(records(t, filepath.Join(dir, "log")), "|")
	for _, want := range []string{"stdout:a\n", "stdout:b\tä\ufffd", "stderr:c\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("the log %q lacks %q", got, want)
		}
	}
}

func TestSignal(t *testing.T) {
	dir, ended := start(t, Config{}, `kill -9 $$`)
	if code := exit(t, dir, ended); code != 137 {
		t.Errorf("exit code %d", code)
	}
}

// TestOthersHoldThePipe ends a process whose child goes on: what was printed is there, and
// nobody waits for the child.
func TestOthersHoldThePipe(t *testing.T) {
	dir, ended := start(t, Config{}, `sleep 5 & seq 20000`)
	exit(t, dir, ended)
	if got := records(t, filepath.Join(dir, "log")); len(got) != 20000 || got[19999] != "stdout:20000\n" {
		t.Errorf("%d of 20000 lines are in the log", len(got))
	}
}

func TestAttach(t *testing.T) {
	dir, ended := start(t, Config{Stdin: true, StdinOnce: true}, `while read -r line; do echo "got $line"; done; echo end`)
	client, err := net.Dial("unix", filepath.Join(dir, AttachSocket))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	client.Write(append(AppendFrame(nil, Stdin, 6), "hello\n"...))
	client.Write(AppendFrame(nil, EOF, 0))
	var got strings.Builder
	for {
		kind, content, err := ReadFrame(client, nil)
		if err != nil {
			break
		}
		fmt.Fprintf(&got, "%d%s", kind, content)
	}
	if s := strings.ReplaceAll(got.String(), "\n1", "\n"); s != "1got hello\nend\n" {
		t.Errorf("the client saw %q", got.String())
	}
	if code := exit(t, dir, ended); code != 0 {
		t.Errorf("exit code %d", code)
	}
}

// TestClientLeaves has a client go while the process prints.
func TestClientLeaves(t *testing.T) {
	dir, ended := start(t, Config{Stdin: true}, `read -r line; echo "got $line"; exit 3`)
	for _, says := range []string{"", "hello\n"} {
		client, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: filepath.Join(dir, AttachSocket), Net: "unix"})
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		client.CloseRead()
		if says != "" {
			client.Write(append(AppendFrame(nil, Stdin, len(says)), says...))
		}
	}
	if code := exit(t, dir, ended); code != 3 {
		t.Errorf("exit code %d", code)
	}
}

func TestRotation(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "log")
	l, err := openLog(path, false, 200, 3)
	if err != nil {
		t.Fatal(err)
	}
	s := &stream{name: "stdout"}
	for i := range 10 {
		if err := l.write(s, fmt.Appendf(nil, "line %d\n", i), time.Unix(int64(i), 0)); err != nil {
			t.Fatal(err)
		}
	}
	files, _ := filepath.Glob(path + "*")
	if len(files) != 3 {
		t.Errorf("files %v", files)
	}
	var all []string
	for _, file := range []string{path + ".2", path + ".1", path} {
		if info, err := os.Stat(file); err != nil || info.Size() > 200 {
			t.Errorf("%s: %v, %v", file, info, err)
		}
		all = append(all, records(t, file)...)
	}
	if len(all) == 0 || all[len(all)-1] != "stdout:line 9\n" {
		t.Errorf("records %q", all)
	}
}

func TestLongLines(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	l, err := openLog(path, false, 0, 1)
	if err != nil {
		t.Fatal(err)
	}
	s, text := &stream{name: "stdout"}, strings.Repeat("x", 3*maxLine+10)+"\n"
	for _, part := range []string{text[:100], text[100 : maxLine+5], text[maxLine+5:]} {
		if err := l.write(s, []byte(part), time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	got := records(t, path)
	if joined := strings.ReplaceAll(strings.Join(got, ""), "stdout:", ""); len(got) != 4 || joined != text {
		t.Errorf("%d records with %d bytes", len(got), len(joined))
	}
}

func FuzzAppendString(f *testing.F) {
	f.Add([]byte("a\"\\\x00\x1f\n\xff\u2028ä"))
	f.Fuzz(func(t *testing.T, b []byte) {
		var got string
		if err := json.Unmarshal(appendString(nil, b), &got); err != nil || got != strings.ToValidUTF8(string(b), "\ufffd") && len(b) < 2 {
			t.Errorf("%q became %q, %v", b, got, err)
		}
	})
}

// TestEngineGoes leaves a shim between its two words.
func TestEngineGoes(t *testing.T) {
	s, _ := launch(t, Config{}, "exec sleep 100")
	s.CallOff()
	if end, err := ReadEnd(s.dir); err != nil || end.Code != 137 {
		t.Errorf("the process ended with %+v, %v; want it killed", end, err)
	}
}

// TestNothingMissed attaches many clients to a process that prints at once and ends.
func TestNothingMissed(t *testing.T) {
	s, shim := launch(t, Config{}, "echo first")
	defer syscall.Wait4(shim, nil, 0, nil)
	for range 100 {
		client, err := net.Dial("unix", filepath.Join(s.dir, AttachSocket))
		if err != nil {
			t.Error(err)
			break
		}
		defer func() {
			if _, content, err := ReadFrame(client, nil); string(content) != "first\n" {
				t.Errorf("a client saw %q, %v", content, err)
			}
			client.Close()
		}()
	}
	if err := s.Begin(); err != nil {
		t.Error(err)
	}
}

// TestSlowClient reads nothing until a process that it held up was killed and the shim is gone.
// Then it gets all that the log has.
func TestSlowClient(t *testing.T) {
	dir, ended := start(t, Config{Stdin: true}, `read -r go; exec timeout -s KILL 1 yes $(seq 1000)`)
	client, err := net.Dial("unix", filepath.Join(dir, AttachSocket))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	client.Write(append(AppendFrame(nil, Stdin, 1), '\n'))
	exit(t, dir, ended)
	seen, logged := 0, 0
	for content := []byte(nil); err == nil; _, content, err = ReadFrame(client, nil) {
		seen += len(content)
	}
	for _, record := range records(t, filepath.Join(dir, "log")) {
		logged += len(record) - len("stdout:")
	}
	if seen != logged || seen == 0 {
		t.Errorf("the client saw %d of %d bytes", seen, logged)
	}
}

// TestBatchesAreWhole reads only after the end, when the output has gathered in the enlarged pipe.
func TestBatchesAreWhole(t *testing.T) {
	const script = `read -r go; head -c 5000 /dev/zero; read -r go; head -c 900000 /dev/zero`
	dir, ended := start(t, Config{Stdin: true, Log: noLog}, script)
	client, err := net.Dial("unix", filepath.Join(dir, AttachSocket))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	goOn := append(AppendFrame(nil, Stdin, 1), '\n')
	client.Write(goOn)
	_, content, err := ReadFrame(client, nil)
	client.Write(goOn)
	exit(t, dir, ended)
	seen := 0
	for ; err == nil; _, content, err = ReadFrame(client, nil) {
		seen += len(content)
	}
	if seen != 905000 {
		t.Errorf("the client saw %d bytes", seen)
	}
}

func FuzzReadFrame(f *testing.F) {
	f.Add(append(AppendFrame(nil, Stdin, 2), "ab"...))
	f.Add(AppendFrame(nil, Resize, 1<<31))
	f.Fuzz(func(t *testing.T, b []byte) {
		kind, content, err := ReadFrame(bytes.NewReader(b), nil)
		if len(content) > maxFrame || err == nil && (kind != b[0] || !bytes.HasPrefix(b[headerSize:], content)) {
			t.Errorf("%q was read as %d, %q", b, kind, content)
		}
	})
}
