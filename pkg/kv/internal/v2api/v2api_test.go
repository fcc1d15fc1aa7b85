package v2api

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/sirupsen/logrus"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/crypto/bcrypt"

	"github.com/corebox-os/corebox/pkg/kv/internal/identity"
	"github.com/corebox-os/corebox/pkg/kv/server"
)

// start runs a member that is alone, and its v2 API.
func start(t testing.TB) (*server.Server, *httptest.Server) {
	t.Helper()
	log := logrus.New()
	log.SetOutput(io.Discard)
	s, err := server.Start(server.Config{Dir: t.TempDir(), Log: logrus.NewEntry(log)})
	if err != nil {
		t.Fatal(err)
	}
	<-s.Ready()
	callers, err := identity.New(s, identity.Config{Cost: bcrypt.MinCost})
	if err != nil {
		t.Fatal(err)
	}
	front := httptest.NewServer(New(s, Config{Callers: callers}))
	t.Cleanup(func() {
		front.Close()
		s.Stop()
	})
	return s, front
}

// TestScripts plays testdata. A line is a request: method, path and, if there is one, the
// body. `v3` is a put past the API. `begin` sends a request and waits for its headers alone,
// `next` for a line of it, `end` for the rest.
func TestScripts(t *testing.T) {
	times := regexp.MustCompile(`"(expiration|startTime|uptime)":"[^"]*"`)
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s, front := start(t)
		var begun *http.Response
		var lines *bufio.Reader // of its body
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var out strings.Builder
			for line := range strings.Lines(d.Input) {
				verb, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
				switch verb {
				case "v3":
					key, value, _ := strings.Cut(rest, "=")
					if _, err := s.Do(t.Context(), &etcdserverpb.InternalRaftRequest{Put: &etcdserverpb.PutRequest{Key: []byte(key), Value: []byte(value)}}); err != nil {
						t.Fatal(err)
					}
				case "begin":
					begun = send(t, front.URL, rest)
					lines = bufio.NewReader(begun.Body)
				case "next":
					next, err := lines.ReadString('\n')
					if err != nil {
						t.Fatal(err)
					}
					out.WriteString(next)
				case "end":
					print(t, &out, begun)
				default:
					print(t, &out, send(t, front.URL, strings.TrimSpace(line)))
				}
			}
			return times.ReplaceAllString(out.String(), `"$1":"T"`)
		})
	})
}

func send(t *testing.T, front, line string) *http.Response {
	t.Helper()
	words := strings.SplitN(line, " ", 3)
	var body io.Reader
	if len(words) == 3 {
		body = strings.NewReader(words[2])
	}
	r, err := http.NewRequestWithContext(t.Context(), words[0], front+words[1], body)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if len(words) == 3 && words[2][0] == '{' {
		r.Header.Set("Content-Type", "application/json")
	}
	resp, err := (&http.Client{Timeout: 30 * time.Second}).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

func print(t *testing.T, out io.Writer, resp *http.Response) {
	t.Helper()
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(out, "%d [%s] %s\n", resp.StatusCode, resp.Header.Get("X-Etcd-Index"), strings.TrimSpace(string(body)))
}
