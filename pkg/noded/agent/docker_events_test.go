package agent

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	needs "github.com/corebox-os/corebox/pkg/testbed/need"
)

// A dockerPort is a node's Docker port on loopback, before a mock of boxd.
type dockerPort struct {
	fixture
	ca      *pki.CA
	address string

	mu       sync.Mutex
	recorded []string
	served   []string
}

func newDockerPort(t *testing.T) *dockerPort {
	t.Setenv("TMPDIR", "/tmp") // the path of a socket is short
	p := &dockerPort{ca: get(pki.NewCA(nil))}
	p.fixture = newFixture(t, local.State{Node: registry.Node{Name: "n1"}, Trust: registry.Trust{CAs: pki.Encode(p.ca.Cert)}})
	p.write(local.CAFile, pki.Encode(p.ca.Cert))
	p.write(local.NodeFile, p.issue(pki.Subject{Name: "n1", Role: layout.Node, Host: "n1", Address: netip.MustParseAddr("127.0.0.1")}))
	socket := p.Root.Path(boxconn.Socket)
	p.must(os.MkdirAll(filepath.Dir(socket), 0o755))
	boxd := &httptest.Server{Listener: get(net.Listen("unix", socket)), Config: &http.Server{Handler: p}}
	boxd.Start()
	t.Cleanup(boxd.Close)
	listener := get(net.Listen("tcp", "127.0.0.1:0"))
	p.address = listener.Addr().String()
	p.start(func(ctx context.Context) {
		_ = serveDocker(ctx, p.Env, listener, func(e events.Event) { // it ends with ctx
			p.note(&p.recorded, fmt.Sprintf("%s %s: %s %s: %s", e.Author, e.Role, e.Verb, e.Target, e.Detail))
		})
	})
	return p
}

func (p *dockerPort) issue(s pki.Subject) string {
	return get(p.ca.IssuePair(s, time.Now(), time.Hour))
}

func (p *dockerPort) note(list *[]string, line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	*list = append(*list, line)
}

func (p *dockerPort) take(list *[]string) (lines []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	lines, *list = *list, nil
	return lines
}

// ServeHTTP is boxd. Each session responds with its input in capitals, but only after the end of that input.
func (p *dockerPort) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	p.note(&p.served, strings.TrimSpace(r.Method+" "+r.URL.Path+" "+string(body)))
	w.Header().Set("Api-Version", "1.47")
	switch action := filepath.Base(r.URL.Path); {
	case strings.Contains(r.URL.Path, "missing"):
		w.WriteHeader(http.StatusNotFound)
	case action == "attach", action == "start" && strings.Contains(r.URL.Path, "/exec/"):
		conn, in, _ := http.NewResponseController(w).Hijack()
		status := "200 OK"
		if r.Header.Get("Upgrade") != "" {
			status = "101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp"
		}
		_, _ = fmt.Fprintf(conn, "HTTP/1.1 %s\r\n\r\n", status)
		input, _ := io.ReadAll(in)
		_, _ = fmt.Fprintf(conn, "\x01\x00\x00\x00\x00\x00\x00%c%s", len(input), strings.ToUpper(string(input)))
		_ = conn.Close()
	default:
		_, _ = fmt.Fprintf(w, `{"Id": %q, "Config": {}, "State": {"Running": true}}`, strings.Repeat("c", 64))
	}
}

func (p *dockerPort) dial(name string, role layout.Role) *tls.Conn {
	pair := []byte(p.issue(pki.Subject{Name: name, Role: role, ID: "id-of-" + name}))
	config := &tls.Config{RootCAs: pki.Pool(pki.Certificates(pki.Encode(p.ca.Cert))), Certificates: []tls.Certificate{get(tls.X509KeyPair(pair, pair))}}
	conn := get(tls.Dial("tcp", p.address, config))
	p.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// exchange sends all at once, and returns all that comes back.
func exchange(conn *tls.Conn, text string) string {
	get(io.WriteString(conn, strings.ReplaceAll(text, "\n", "\r\n")))
	_ = conn.CloseWrite()
	response, _ := io.ReadAll(conn) // a refusal may end with a reset
	return string(response)
}

func TestDockerCLI(t *testing.T) {
	needs.Programs(t, "docker")
	docker := get(exec.LookPath("docker"))
	p := newDockerPort(t)
	pair := p.issue(pki.Subject{Name: "alice", Role: layout.Operator, ID: "id"})
	for name, text := range map[string]string{"ca.pem": pki.Encode(p.ca.Cert), "cert.pem": pair, "key.pem": pair} {
		p.write("/alice/"+name, text)
	}
	const alice = "alice operator: "
	for _, c := range []struct {
		command, output string
		want            []string
	}{
		{"exec -i -e A=hunter2 db cat hunter2", "INPUT", []string{alice + "exec container/db: docker exec", alice + "exec node/n1: docker exec start"}},
		{"run -i --name web alpine cat hunter2", "INPUT", []string{alice + "run container/web: docker create", alice + "run container/cccccccccccc: docker attach"}},
		{"stop db", "db\n", []string{alice + "docker container/db: docker container stop"}},
		{"inspect --type container --format {{.State.Running}} db", "true\n", nil},
	} {
		cmd := exec.CommandContext(t.Context(), docker, strings.Fields(c.command)...)
		cmd.Env = []string{"DOCKER_HOST=tcp://" + p.address, "DOCKER_TLS_VERIFY=1", "DOCKER_CERT_PATH=" + p.Root.Path("/alice"), "HOME=" + t.TempDir()}
		cmd.Stdin, cmd.Stderr = strings.NewReader("input"), t.Output()
		output, err := cmd.Output()
		require.NoError(t, err, c.command)
		require.Equal(t, c.output, string(output), c.command)
		require.Equal(t, c.want, p.take(&p.recorded), c.command)
	}
}

func TestDockerFraming(t *testing.T) {
	p := newDockerPort(t)
	const kill, killed = "POST /containers/db/kill HTTP/1.1\nHost: a\n\n", "n2 engine: docker container/db: docker container kill"
	for name, c := range map[string]struct {
		sent             string
		served, recorded []string
	}{
		"after a read": {"GET /_ping HTTP/1.1\nHost: a\n\n" + kill + kill, []string{"GET /_ping", "POST /containers/db/kill", "POST /containers/db/kill"}, []string{killed, killed}},
		"after chunks with a length": {
			"GET /_ping HTTP/1.1\nHost: a\nContent-Length: 1\nTransfer-Encoding: chunked\n\n2\nab\n0\nA: b\n\n" + kill,
			[]string{"GET /_ping ab", "POST /containers/db/kill"}, []string{killed},
		},
		"after a malformed length": {"GET /_ping HTTP/1.1\nHost: a\nContent-Length : 47\n\n" + kill, []string{"GET /_ping", "POST /containers/db/kill"}, []string{killed}},
		"after a refused session": {
			"POST /containers/missing/attach HTTP/1.1\nHost: a\n\n" + kill,
			[]string{"POST /containers/missing/attach"}, []string{"n2 engine: run container/missing: docker attach"},
		},
		"after an ignored upgrade": {
			"GET /_ping HTTP/1.0\nConnection: keep-alive\nUpgrade: tcp\n\n" + kill,
			[]string{"GET /_ping"}, []string{"n2 engine: docker node/n1: docker request"},
		},
	} {
		exchange(p.dial("n2", layout.Engine), c.sent)
		require.Equal(t, c.served, p.take(&p.served), name)
		require.Equal(t, c.recorded, p.take(&p.recorded), name)
	}
	require.Contains(t, exchange(p.dial("bob", layout.Reader), kill), "403 Forbidden")
	require.Empty(t, p.take(&p.served))
	require.Empty(t, p.take(&p.recorded))
}

func TestDockerSessions(t *testing.T) {
	p := newDockerPort(t)
	const attach = "POST /containers/db/attach HTTP/1.1\nHost: a\n\n"
	require.Regexp(t, "(?s)200 OK.*EARLY$", exchange(p.dial("alice", layout.Operator), attach+"early"), "without an upgrade")

	conn := p.dial("alice", layout.Operator)
	get(io.WriteString(conn, attach))
	in := bufio.NewReader(conn)
	require.Equal(t, "HTTP/1.1 200 OK\r\n", get(in.ReadString('\n')))
	p.state.update(func(s local.State) local.State {
		s.Trust.Revoked = map[string]time.Time{"id-of-alice": {}}
		return s
	})
	p.must(conn.SetDeadline(time.Now().Add(30 * time.Second)))
	_, err := io.ReadAll(in)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "a revocation ends the session")
}

func TestWhatADockerRequestSays(t *testing.T) {
	for line, want := range map[string]string{
		"GET /v1.47/containers/json":                 "",
		"GET /containers/db/logs":                    "",
		"HEAD /containers/db/archive?path=/secret":   "",
		"POST /containers/db/wait":                   "",
		"POST /exec/1/resize":                        "",
		"GET /containers/db/archive?path=/secret":    "cp container/db cp, download",
		"GET /v1.24//containers/x/../db/%61rchive/.": "cp container/db cp, download",
		"GET /v1.47/../containers%2Fdb/export":       "cp container/db export",
		"PUT /containers/db/archive":                 "cp container/db cp, upload",
		"GET /containers/db/attach/ws":               "run container/db attach",
		"GET /images/get?names=a":                    "cp save",
		"GET /images/a/b:1/get":                      "cp save",
		"POST /containers/db/wait/../kill":           "docker container/db container kill",
		"POST /containers/wait/stop":                 "docker container/wait container stop",
		"DELETE /containers/wait":                    "docker container/wait container rm",
		"DELETE /images/a/b":                         "docker image rm",
		"DELETE /volumes/data":                       "docker volume/data volume rm",
		"POST /networks/lan/connect":                 "docker network/lan network connect",
		"POST /containers/db/send":                   "docker container/db container send",
		"POST /images/create?fromImage=a":            "docker image pull",
		"POST /grpc":                                 "docker build",
		"POST /hunter2/hunter2":                      "docker request",
		"PATCH /":                                    "docker request",
	} {
		method, target, _ := strings.Cut(line, " ")
		r := parseDockerRequest(httptest.NewRequest(method, target, nil))
		if want == "" {
			require.Empty(t, r.verb, line)
			continue
		}
		require.Equal(t, strings.Fields(want), strings.Fields(r.verb+" "+r.target+" "+r.command), line)
		require.Contains(t, events.NodeVerbs(), r.verb, line)
	}
}

func TestTheSessionsOfOneBuildShareAnEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var authors []string
		log := dockerLog{record: func(e events.Event) { authors = append(authors, e.Author) }}
		for _, author := range strings.Fields("ann ann bob bob bob bob") {
			log.add(events.Event{Author: author}, dockerCommand("POST", "grpc", "grpc"))
			time.Sleep(2 * time.Second)
		}
		require.Equal(t, []string{"ann", "bob", "bob"}, authors)
	})
}
