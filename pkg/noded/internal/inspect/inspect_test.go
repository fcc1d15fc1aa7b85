package inspect

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/servicelog"
	"github.com/corebox-os/corebox/pkg/cluster/caller/callertest"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A fixture is a server whose journalctl prints a file.
type fixture struct {
	*callertest.Cluster
	t     *testing.T
	root  local.Root
	url   string
	trust atomic.Pointer[registry.Trust]
}

const journalctl = `#!/bin/sh
cat "${0%/*}/journal" || exit
case "$*" in *--follow*) exec sleep 600; esac
`

func newFixture(t *testing.T, journal string, edits ...func(*Server)) *fixture {
	f := &fixture{Cluster: callertest.New(t), t: t, root: local.Root(t.TempDir())}
	f.trust.Store(&f.Trust)
	require.NoError(t, os.WriteFile(f.root.Path("journalctl"), []byte(journalctl), 0o755))
	require.NoError(t, os.WriteFile(f.root.Path("journal"), []byte(journal), 0o644))
	t.Setenv("PATH", string(f.root)+":"+os.Getenv("PATH"))
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	f.url = "https://" + listener.Addr().String()
	own := f.Issue("server", "server", layout.Node)
	s := Server{
		Root: f.root, Log: logrus.NewEntry(logrus.New()),
		Certificate: func() (*tls.Certificate, error) { return own, nil }, Trust: func() registry.Trust { return *f.trust.Load() },
	}
	for _, edit := range edits {
		edit(&s)
	}
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(t.Context(), listener) })
	t.Cleanup(serving.Wait)
	return f
}

func (f *fixture) open(as *tls.Certificate, path string) *http.Response {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), 2*time.Minute)
	f.t.Cleanup(cancel)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, f.url+path, nil)
	require.NoError(f.t, err)
	response, err := (&http.Transport{TLSClientConfig: f.ClientTLS(as)}).RoundTrip(request)
	require.NoError(f.t, err)
	return response
}

// get returns the status and the body.
func (f *fixture) get(as *tls.Certificate, path string) string {
	f.t.Helper()
	response := f.open(as, path)
	body, err := io.ReadAll(response.Body)
	require.NoError(f.t, err)
	require.NoError(f.t, response.Body.Close())
	return fmt.Sprint(response.StatusCode, " ", string(body))
}

// statusAs returns the status of a request that lacks the timeout, so that no handler runs.
func (f *fixture) statusAs(as *tls.Certificate, route string) int {
	method, path, _ := strings.Cut(route, " ")
	request, err := http.NewRequestWithContext(f.t.Context(), method, f.url+path, nil)
	require.NoError(f.t, err)
	client := http.Client{Transport: &http.Transport{TLSClientConfig: f.ClientTLS(as), DisableKeepAlives: true}}
	response, err := client.Do(request)
	require.NoError(f.t, err)
	require.NoError(f.t, response.Body.Close())
	return response.StatusCode
}

// checkDeployer tries routes as a deployer of some groups, and as other roles with the same groups.
func (f *fixture) checkDeployer(groups string, isAdmitted map[string]bool) {
	for route, want := range isAdmitted {
		assert.Equal(f.t, want, f.statusAs(f.IssueForGroups(layout.Deployer, groups), route) != http.StatusForbidden, route)
		for _, other := range []*tls.Certificate{f.IssueForGroups(layout.Reader, groups), f.IssueForGroups(layout.Node, groups), {}} {
			assert.Equal(f.t, http.StatusForbidden, f.statusAs(other, route), route)
		}
	}
}

func (f *fixture) operator() *tls.Certificate { return f.Issue("alice", "alice", layout.Operator) }

func message(second int, text string) string {
	return fmt.Sprintf(`{"__REALTIME_TIMESTAMP":"%d000000","SYSLOG_IDENTIFIER":"web","MESSAGE":%q}`+"\n", second, text)
}

func TestARefusalHasACode(t *testing.T) {
	f := newFixture(t, "")
	operator := f.operator()
	codeOf := func(path string) errcode.Code {
		response := f.open(operator, path)
		require.NoError(t, response.Body.Close())
		return errcode.Code(response.Header.Get(errcode.Header))
	}
	require.Equal(t, errcode.NotFound, codeOf("/v1/logs?container=web"))
	require.Equal(t, errcode.NotFound, codeOf("/v1/unknown"))
	require.Equal(t, errcode.Other, codeOf("/v1/logs?lines=many"))
	f.trust.Store(&registry.Trust{CAs: f.Trust.CAs, Revoked: map[string]time.Time{"alice": {}}})
	require.Equal(t, errcode.Revoked, codeOf("/v1/logs"))
	require.Equal(t, errcode.Revoked, codeOf("/v1/unknown"))
}

func TestOnlyOperators(t *testing.T) {
	f := newFixture(t, message(1, "private"))
	for name, c := range f.Callers(layout.Operator) {
		for path, granted := range map[string]string{"/v1/logs": `200 {"time"`, "/v1/logs?container=web": "404 no container", "/v1/containers": "200 "} {
			want := "403 permission denied"
			if c.Allowed {
				want = granted
			}
			if got := f.get(c.Certificate, path); !strings.HasPrefix(got, want) {
				t.Errorf("%s, %s: %s", name, path, got)
			}
		}
	}
}

func TestARevocationEndsAFollower(t *testing.T) {
	f := newFixture(t, message(1, "first"))
	response := f.open(f.operator(), "/v1/logs?follow=true")
	lines := bufio.NewScanner(response.Body)
	if !lines.Scan() || !strings.Contains(lines.Text(), "first") {
		t.Fatalf("got %q, %v", lines.Text(), lines.Err())
	}
	f.trust.Store(&registry.Trust{CAs: f.Trust.CAs, Revoked: map[string]time.Time{"alice": {}}})
	if !lines.Scan() || lines.Text() != `{"error":"permission denied: the certificate of alice was revoked","code":"revoked"}` || lines.Scan() {
		t.Errorf("got %q, %v", lines.Text(), lines.Err())
	}
	require.NoError(t, response.Body.Close())
}

func TestAClientThatStopsReadingLosesItsSlot(t *testing.T) {
	need.Long(t)
	f := newFixture(t, message(1, strings.Repeat("x", servicelog.MaxMessage)), func(s *Server) { s.stall = 3 * time.Second })
	endless := "#!/bin/sh\nexec yes \"$(cat \"${0%/*}/journal\")\"\n"
	require.NoError(t, os.WriteFile(f.root.Path("journalctl"), []byte(endless), 0o755))
	operator := f.operator()
	for range maxRequests {
		response := f.open(operator, "/v1/logs?follow=true")
		t.Cleanup(func() { _ = response.Body.Close() }) // the server has cut it off
		if response.StatusCode != http.StatusOK {
			t.Fatal(response.Status)
		}
	}
	poll, deadline := time.Tick(200*time.Millisecond), time.After(time.Minute)
	for !strings.HasPrefix(f.get(operator, "/v1/containers"), "200") {
		select {
		case <-poll:
		case <-deadline:
			t.Fatal("all slots are still taken")
		}
	}
}

func TestLogs(t *testing.T) {
	f := newFixture(t, message(1, "too old")+message(3, "password hunter2, yes")+message(4, strings.Repeat("x", servicelog.MaxMessage+1))+
		message(5, strings.Repeat("x", servicelog.MaxLine))+message(6, "last"))
	require.NoError(t, os.MkdirAll(f.root.Path(local.SecretsDir), 0o755))
	require.NoError(t, os.WriteFile(f.root.Path(local.SecretsDir+"/db"), []byte("yes\nhunter2\n"), 0o400))
	got := strings.Split(f.get(f.operator(), "/v1/logs?since=1970-01-01T00:00:02Z"), "\n")
	want := []string{`{"time":"1970-01-01T00:00:03Z","source":"web","message":"password [redacted], yes"}`, `x [truncated]"}`, `unreadable]"}`, `"last"}`, ""}
	if len(got) != len(want) {
		t.Fatalf("got %.100q", got)
	}
	for i := range want {
		if !strings.HasSuffix(got[i], want[i]) {
			t.Errorf("line %d: %.200s", i, got[i])
		}
	}
	require.NoError(t, os.Remove(f.root.Path("journal")))
	if got := f.get(f.operator(), "/v1/logs"); !strings.Contains(got, `{"error":"cannot read the journal: exit status 1`) {
		t.Errorf("a failing journalctl: %s", got)
	}
}

func parseQuery(values url.Values) (query, error) {
	parsed, err := nodeapi.Logs.Parse(&http.Request{URL: &url.URL{RawQuery: values.Encode()}})
	if err != nil {
		return query{}, err
	}
	return checkQuery(parsed.Request)
}

func TestQuery(t *testing.T) {
	for text, want := range map[string]string{
		"":                                "--lines=100]",
		"unit=a&unit=b@1.service&lines=0": "--lines=0 --unit=a --unit=b@1.service]",
		"follow=true":                     "--follow]",
		"unit=--rotate":                   "not the name of a unit",
		"unit=a&unit=":                    "invalid unit",
		"lines=-1":                        "0 to 10000",
		"lines=10001":                     "0 to 10000",
		"lines=all":                       "invalid lines",
		"since=yesterday":                 "invalid since",
		"container=":                      "invalid container",
		"container=../info":               "not the name of a container",
		"container=a&unit=b":              "not both",
		"directory=/":                     "unknown parameter",
		strings.Repeat("unit=a&", 17):     "16 units",
	} {
		values, err := url.ParseQuery(text)
		require.NoError(t, err)
		q, err := parseQuery(values)
		got := fmt.Sprint(journalArguments(q))
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: %s", text, got)
		}
	}
}

func journalExamples() map[string]string {
	return map[string]string{
		`{"MESSAGE":"text","SYSLOG_IDENTIFIER":"a","_COMM":"b"}`: "a: text",
		`{"MESSAGE":[27,104,105],"_COMM":"b"}`:                   "b: \x1bhi",
		`{"MESSAGE":["first",[1]]}`:                              "unknown: first",
		`{"MESSAGE":null}`:                                       "unknown: ",
		`{"MESSAGE":7}`:                                          "noded: [an entry of the journal is too large or unreadable]",
	}
}

func FuzzParseJournal(f *testing.F) {
	for line := range journalExamples() {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		e := parseJournal([]byte(line))
		want, known := journalExamples()[line]
		if e.Source == "" || known && e.Source+": "+e.Message != want {
			t.Errorf("%s: %+v", line, e)
		}
	})
}
