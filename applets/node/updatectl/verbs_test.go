package updatectl

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// converse runs a command line against a daemon that goes through statuses. It returns the
// command that arrived, the output and the error, separated by " | ".
func converse(t *testing.T, line, statuses string) string {
	socket, commands := filepath.Join(t.TempDir(), "s"), make(chan []byte, 1)
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response := statuses
		switch r.URL.Path {
		case "/v1/history":
			response = `[{"kind":"failed","version":"2","detail":"no network"}]`
		case "/v1/command":
			body, _ := io.ReadAll(r.Body)
			commands <- body
		}
		_, _ = io.WriteString(w, response)
	})}}
	server.Start()
	var output bytes.Buffer
	c := &cli.Call{Name: "updatectl", Args: append(strings.Fields(line), "--socket", socket), Out: bufio.NewWriter(&output), Err: &output}
	err = Main(c)
	_ = c.Out.Flush()
	server.Close()
	close(commands)
	return fmt.Sprintf("%s | %s | %v", <-commands, &output, err)
}

func TestVerbs(t *testing.T) {
	const (
		idle      = `{"state":"idle","reason":"no wave yet","until":"2200-01-01T12:00:00Z","channel":"beta","overrides":["CHANNEL"],"running":{"name":"A","version":"1","status":"good"}}`
		halfway   = `{"state":"downloading","update":{"version":"2","done":5,"total":10}}`
		waiting   = `{"state":"waiting","reason":"locked","update":{"version":"2"},"other":{"status":"staged"}}`
		failed    = `{"state":"idle","failed":true,"error":"bad bundle"}`
		rebooting = `{"state":"rebooting"}`
		changed   = `{"state":"idle","available":"2","changes":{"since":"1","packages":[{"name":"libc6","from":"u1","to":"u2"}],"modules":[{"name":"stdlib","to":"1.26"}]}}`
	)
	for _, test := range [][3]string{
		{"status", idle, `idle: no wave yet\nuntil +2200.*\(in .*running +1 \(slot A, good\).*beta \(set by updatectl\)`},
		{"status", changed, `changes +1 package and 1 Go module from 1 to 2\n +libc6 u1 -> u2\n +stdlib 1.26 \(added\)\n`},
		{"status -o json", idle, `^ \| {"state":"idle".*<nil>`},
		{"status -o yaml", idle, `use text or json`},
		{"status extra", idle, `cannot use operand`},
		{"history", idle, `2 +failed +no network`},
		{"channel", idle, `^ \| beta\n \| <nil>`},
		{"channel alpha", idle, `^{"verb":"channel","value":"alpha"}`},
		{"pin", idle, `^{"verb":"pin","value":"1"}`},
		{"pin --reset", idle, `^{"verb":"pin"}`},
		{"pin 2 --reset", idle, `^ \|.*cannot combine`},
		{"apply file --reboot", halfway + rebooting, `"bundle":"/.*/file","reboot":"now".*downloading \(2\) 50%.*rebooting.*<nil>`},
		{"apply", halfway + waiting, `waiting: locked.*<nil>`},
		{"apply file", halfway + failed, `bad bundle.* \| [^<]*$`},
		{"apply", halfway, `lost the connection`},
		{"apply --reboot --no-reboot", idle, `^ \|.*cannot combine`},
		{"apply 1.1.0", idle, `use --version 1.1.0`},
		{"apply --root root.json", idle, `^ \|.*without a bundle`},
		{"reboot", waiting, `"reboot":"now".*stays in effect`},
		{"rollback --force", rebooting, `^{"verb":"rollback","reboot":"force"}.*<nil>`},
		{"watch", idle + halfway + rebooting, `no wave yet\n.*50%.*\nrebooting\n`},
	} {
		if got := converse(t, test[0], test[1]); !regexp.MustCompile("(?s)" + test[2]).MatchString(got) {
			t.Errorf("%s: %s", test[0], got)
		}
	}
}

func TestProgressBar(t *testing.T) {
	var screen strings.Builder
	m := meter{out: &screen, bar: true}
	m.show(control.Status{State: control.Downloading, Update: &control.Update{Delta: true, Done: 1 << 20, Total: 4 << 20}})
	m.show(control.Status{State: control.Validating})
	if want := "\r[######                  ] 25% of 4.2MB (delta)\x1b[K\nvalidating\n"; screen.String() != want {
		t.Errorf("%q", &screen)
	}
}
