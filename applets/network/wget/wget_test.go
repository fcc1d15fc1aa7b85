package wget

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/testbed/clitest"
)

func TestMain(m *testing.M) {
	applet := cli.Applet{Name: "wget", Main: Main}
	clitest.Main(m, cli.Table{applet}, func(argv []string) int { return applet.Run("wget", argv[1:]) })
}

func serve(w http.ResponseWriter, r *http.Request) {
	const content = "0123456789"
	user, password, _ := r.BasicAuth()
	switch path := r.URL.Path; {
	case path == "/missing":
		http.NotFound(w, r)
	case path == "/redirect":
		http.Redirect(w, r, "/file", http.StatusFound)
	case path == "/loop":
		http.Redirect(w, r, "/loop", http.StatusFound)
	case path == "/private" && user+":"+password != "me:secret":
		w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
		w.WriteHeader(http.StatusUnauthorized)
	case path == "/echo":
		body, _ := io.ReadAll(r.Body)
		_, _ = fmt.Fprintf(w, "%q", []string{r.Method, r.Host, r.UserAgent(), r.Header.Get("X-Test"), r.Header.Get("Content-Type"), string(body)})
	case path == "/stall":
		<-r.Context().Done()
	case path == "/cut" && r.Header.Get("Range") == "":
		w.Header().Set("Content-Length", "10")
		_, _ = io.WriteString(w, content[:4])
	case path == "/packed.gz":
		w.Header().Set("Content-Encoding", "gzip")
		fallthrough
	case path == "/no-ranges":
		_, _ = io.WriteString(w, content)
	default:
		http.ServeContent(w, r, "", time.Unix(1e9, 0), strings.NewReader(content))
	}
}

// TestSameAsGNU compares the output, the exit code and the files that each line leaves.
func TestSameAsGNU(t *testing.T) {
	clitest.UseLocked(t)
	lines, err := os.ReadFile("testdata/lines.txt")
	if err != nil {
		t.Fatal(err)
	}
	plain, secure := httptest.NewServer(http.HandlerFunc(serve)), httptest.NewUnstartedServer(http.HandlerFunc(serve))
	defer plain.Close()
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer secure.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(line, path string) string {
		cmd := exec.Command("/bin/sh", "-c", line+"echo status $?; grep -r '' . | sort; find . | sort")
		cmd.Dir, cmd.Env = t.TempDir(), []string{"PATH=" + path, "URL=" + plain.URL, "SECURE=" + secure.URL, "CA=" + ca}
		output, err := cmd.Output()
		if err != nil {
			t.Fatal(err)
		}
		return string(output)
	}
	for line := range strings.Lines(string(lines)) {
		if ours, theirs := run(line, os.Getenv("PATH")), run(line, "/usr/bin:/bin"); ours != theirs {
			t.Errorf("%s--- corebox\n%s--- GNU\n%s", line, ours, theirs)
		}
	}
}

func TestShortRangeIsContinued(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Range") == "bytes=2-" {
			r.Header.Set("Range", "bytes=2-5")
		}
		serve(w, r)
	}))
	defer server.Close()
	cmd := exec.Command("/bin/sh", "-c", `printf 01 > file && wget -q -c --no-proxy --waitretry=0 "$0/file" && cat file`, server.URL)
	cmd.Dir = t.TempDir()
	if output, err := cmd.CombinedOutput(); err != nil || string(output) != "0123456789" {
		t.Errorf("%q, %v", output, err)
	}
}
