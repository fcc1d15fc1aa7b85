package curl

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/testbed/clitest"
)

func TestMain(m *testing.M) {
	applet := cli.Applet{Name: "curl", Summary: "Fetch and send over HTTP", Main: Main}
	clitest.Main(m, cli.Table{applet}, func(argv []string) int { return applet.Run("curl", argv[1:]) })
}

// TestSameAsDebian runs each line of testdata/lines.txt with both curls against the same
// servers, and compares what they print, how they end, and which files they leave.
func TestSameAsDebian(t *testing.T) {
	clitest.UseLocked(t)
	lines, err := os.ReadFile("testdata/lines.txt")
	if err != nil {
		t.Fatal(err)
	}
	env := servers(t)
	ours := os.Getenv("PATH")
	for line := range strings.Lines(string(lines)) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		mine := run(t, line, append(env, "PATH="+ours))
		theirs := run(t, line, append(env, "PATH=/usr/bin:/bin"))
		if newerWording.Replace(mine) != theirs {
			t.Errorf("%s\n--- corebox\n%s\n--- Debian\n%s", line, mine, theirs)
		}
	}
}

// newerWording turns our messages, which are those of curl 7, into those of the locked curl.
var newerWording = strings.NewReplacer(
	"Couldn't connect", "Could not connect",
	"doesn't seem", "does not seem",
	"transfer closed with outstanding", "transfer closed with outstanding", // unchanged
	"transfer closed with ", "end of response with ",
	" bytes remaining to read", " bytes missing",
)

func run(t *testing.T, line string, env []string) string {
	dir := t.TempDir()
	for name, text := range map[string]string{"file": "one\ntwo\n", "body.json": `{"a":"b c"}`} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	var out, messages bytes.Buffer
	cmd := exec.Command("/bin/sh", "-c", line)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, append(env, "HOME="+dir), &out, &messages
	if err := cmd.Run(); err != nil {
		fmt.Fprintf(&out, "\n%v", err)
	}
	out.WriteString("\nerrors: " + messages.String())
	names, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join(dir, name.Name()))
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&out, "\n%s: %s", name.Name(), text)
	}
	// Comments, milliseconds, random boundaries and curl's own version say nothing about us.
	text := regexp.MustCompile(`(?m)^# .*\n`).ReplaceAllString(out.String(), "")
	return regexp.MustCompile(`after \d+ m\w+|boundary=\S+|--[-0-9a-f]{16,}|curl/\S+( \(corebox\))?`).ReplaceAllString(text, "...")
}

// servers starts everything that lines.txt talks to, and returns where it is.
func servers(t *testing.T) []string {
	handler := http.NewServeMux()
	handler.HandleFunc("/", echo)
	handler.HandleFunc("/status/{code}", func(w http.ResponseWriter, r *http.Request) {
		var code int
		fmt.Sscan(r.PathValue("code"), &code)
		w.WriteHeader(code)
		fmt.Fprintf(w, "code %d\n", code)
	})
	handler.HandleFunc("/redirect/{code}/{to...}", func(w http.ResponseWriter, r *http.Request) {
		var code int
		fmt.Sscan(r.PathValue("code"), &code)
		w.Header().Set("Location", "/"+r.PathValue("to"))
		w.WriteHeader(code)
	})
	handler.HandleFunc("/ranges", func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader("one\ntwo\nthree\n"))
	})
	handler.HandleFunc("/loop", func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/loop", 302) })
	handler.HandleFunc("/login", func(w http.ResponseWriter, r *http.Request) {
		http.SetCookie(w, &http.Cookie{Name: "session", Value: "42"})
		http.SetCookie(w, &http.Cookie{Name: "deep", Value: "1", Path: "/deep"})
	})
	handler.HandleFunc("/never", func(w http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	handler.HandleFunc("/short", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", "100")
		fmt.Fprint(w, "only this")
	})
	handler.HandleFunc("/packed/{how}", packed)

	plain := httptest.NewServer(dated(handler))
	t.Cleanup(plain.Close)
	secure := httptest.NewUnstartedServer(dated(handler))
	secure.EnableHTTP2 = true
	secure.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
	secure.StartTLS()
	t.Cleanup(secure.Close)

	dir := t.TempDir()
	authority := filepath.Join(dir, "ca.pem")
	block := &pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw}
	if err := os.WriteFile(authority, pem.EncodeToMemory(block), 0o644); err != nil {
		t.Fatal(err)
	}
	socket, err := net.Listen("unix", filepath.Join(dir, "s"))
	if err != nil {
		t.Fatal(err)
	}
	local := httptest.NewUnstartedServer(dated(handler))
	local.Listener.Close()
	local.Listener = socket
	local.Start()
	t.Cleanup(local.Close)

	return []string{
		"URL=" + plain.URL, "HOST=" + plain.Listener.Addr().String(), "PORT=" + port(plain.Listener),
		"TLS=" + secure.URL, "TLSPORT=" + port(secure.Listener), "CA=" + authority, "SOCKET=" + socket.Addr().String(),
		"RUDE=" + rude(t), "CLOSED=" + closed(t),
	}
}

func port(l net.Listener) string { return fmt.Sprint(l.Addr().(*net.TCPAddr).Port) }

// rude takes a request and hangs up.
func rude(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Read(make([]byte, 4096))
			conn.Close()
		}
	}()
	return "http://" + listener.Addr().String()
}

// closed is an address at which nobody listens while the test runs: it is bound.
func closed(t *testing.T) string {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return "http://127.0.0.1:1"
}

func dated(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Date", "Thu, 01 Jan 2026 00:00:00 GMT")
		next.ServeHTTP(w, r)
	})
}

// echo says what it was asked, without what has to differ.
func echo(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Name", "Value")
	host, _, _ := strings.Cut(r.Host, ":")
	body, err := io.ReadAll(r.Body)
	fmt.Fprintf(w, "%s %s host=%s\n", r.Method, r.URL, host)
	var lines []string
	for name, values := range r.Header {
		// Curl names its version; older ones wait for a leave to send, and greet a proxy.
		if strings.HasPrefix(values[0], "curl/") || name == "Expect" || name == "Proxy-Connection" {
			continue
		}
		lines = append(lines, name+": "+strings.Join(values, " | "))
	}
	slices.Sort(lines)
	fmt.Fprintln(w, strings.Join(lines, "\n"))
	fmt.Fprintf(w, "body %d %v %q\n", r.ContentLength, err, body)
}

func packed(w http.ResponseWriter, r *http.Request) {
	how := r.PathValue("how")
	w.Header().Set("Content-Encoding", how)
	var packer io.WriteCloser
	switch how {
	case "gzip":
		packer = gzip.NewWriter(w)
	case "deflate":
		packer = zlib.NewWriter(w)
	case "zstd":
		packer, _ = zstd.NewWriter(w)
	}
	fmt.Fprintln(packer, "unpacked")
	packer.Close()
}
