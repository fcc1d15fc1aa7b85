package server

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/update/internal/keytest"
	"github.com/corebox-os/corebox/pkg/update/internal/omaha"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// template is an empty repository that tests copy.
var template *release.Repository

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "server-test-")
	if err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	template = &release.Repository{Dir: dir + "/repo", Keys: quickKeys(dir+"/keys", "secret")}
	if err := template.Init(release.InitOptions{Root: release.Quorum{Keys: 1}}); err != nil {
		panic(err)
	}
	logrus.SetOutput(io.Discard)
	m.Run()
}

// A fixture is a server whose repository has 2.0.0 on every channel.
type fixture struct {
	*testing.T
	*Server
	repo  *release.Repository
	web   *httptest.Server
	ahead atomic.Int64 // of the real clock
}

func newFixture(t *testing.T, config Config) *fixture {
	f := &fixture{T: t, repo: &release.Repository{Dir: t.TempDir(), Keys: template.Keys}}
	f.must(os.CopyFS(f.repo.Dir, os.DirFS(template.Dir)))
	f.publish("2.0.0", release.Channels()...)
	config.Repository, config.StateDir = f.repo.Dir, t.TempDir()
	config.Now = func() time.Time { return time.Now().Add(time.Duration(f.ahead.Load())) }
	f.start(config)
	t.Cleanup(f.crash)
	return f
}

func (f *fixture) start(config Config) {
	var err error
	f.Server, err = Open(config)
	f.must(err)
	f.web = httptest.NewServer(f.Server)
}

// crash stops the server without flushing.
func (f *fixture) crash() {
	f.web.Close()
	f.must(f.store.db.Close())
}

func (f *fixture) pass(d time.Duration) {
	f.ahead.Add(int64(d))
	f.sweep()
	f.must(f.flush())
}

func (f *fixture) publish(version string, channels ...string) {
	_, err := f.repo.Add(f.Context(), payloadtest.Slot(f, version, nil), release.AddOptions{Schedule: release.Schedule{Channels: channels}})
	f.must(err)
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) node(id string) omaha.Client {
	node := f.stranger(id)
	node.URL = strings.Replace(node.URL, "//", "//node:"+f.config.NodeToken+"@", 1)
	return node
}

// stranger is a node without the token.
func (f *fixture) stranger(id string) omaha.Client {
	return omaha.Client{URL: f.web.URL + "/v1/update", MachineID: id, Track: "stable", Version: "1.0.0"}
}

// check compares what a node is told with "offer VERSION", "offer <nil>" or part of an error.
func (f *fixture) check(node omaha.Client, want string) {
	f.Helper()
	version, err := node.Check(f.Context())
	if got := fmt.Sprint("offer ", version, err); !strings.Contains(got, want) {
		f.Fatalf("node %s: got %q, want %q", node.MachineID, got, want)
	}
}

func (f *fixture) report(node omaha.Client, kind omaha.Kind, reason string) {
	f.must(node.Report(f.Context(), omaha.Event{Kind: kind, Version: "2.0.0", Reason: reason}))
}

// call sends "METHOD PATH [BODY]" and checks the status and part of the response.
func (f *fixture) call(token, line string, status int, want string) string {
	f.Helper()
	parts := append(strings.SplitN(line, " ", 3), "")
	request, err := http.NewRequest(parts[0], f.web.URL+parts[1], strings.NewReader(parts[2]))
	f.must(err)
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(request)
	f.must(err)
	body, err := io.ReadAll(response.Body)
	f.must(err)
	f.must(response.Body.Close())
	if response.StatusCode != status || !strings.Contains(string(body), want) {
		f.Fatalf("%.200s: got %d %.2000s; want %d %s", line, response.StatusCode, body, status, want)
	}
	return string(body)
}

func (f *fixture) admin(line string, status int, want string) string {
	f.Helper()
	return f.call(f.config.AdminToken, strings.Replace(line, " ", " /api/v1/", 1), status, want)
}

func get[T any](f *fixture, path string) (result T) {
	f.must(json.Unmarshal([]byte(f.admin("GET "+path, 200, "")), &result))
	return result
}

// quickKeys are not encrypted.
func quickKeys(dir, passphrase string) *release.Keys {
	keys := release.NewKeys(dir, passphrase)
	keys.Cipher = keytest.Plain{}
	return keys
}
