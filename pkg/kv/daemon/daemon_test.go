package daemon

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/sirupsen/logrus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/corebox-os/corebox/pkg/kv/config"
	"github.com/corebox-os/corebox/pkg/kv/tlsfile/tlstest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A node is a member that runs until the test ends.
type node struct {
	t        *testing.T
	dir      string
	mutex    sync.Mutex
	messages []string
	logged   chan struct{} // holds one when there are new messages
}

// start runs a member on the socket DIR/s, unless args say otherwise, and waits until it
// serves. DIR in args is its own directory.
func start(t *testing.T, args ...string) *node {
	t.Helper()
	n := &node{t: t, dir: t.TempDir(), logged: make(chan struct{}, 1)}
	ended := make(chan error, 1)
	ctx, stop := context.WithCancel(t.Context())
	go func() { ended <- n.run(ctx, args...) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	n.wait("serving client traffic", ended)
	return n
}

func (n *node) run(ctx context.Context, args ...string) error {
	all := []string{"--data-dir=DIR/data", "--listen-client-urls=unix://DIR/s", "--advertise-client-urls=unix://DIR/s", "--listen-peer-urls=http://127.0.0.1:0"}
	for i, arg := range append(all, args...) {
		all = append(all[:i], strings.ReplaceAll(arg, "DIR", n.dir))
	}
	c, err := config.Read(all, nil)
	if err != nil {
		return err
	}
	log, err := NewLog(c)
	if err != nil {
		return err
	}
	log.SetOutput(io.Discard)
	log.AddHook(n)
	return Run(ctx, c, logrus.NewEntry(log))
}

// Levels and Fire make the node a hook that remembers what was logged.
func (n *node) Levels() []logrus.Level { return logrus.AllLevels }

func (n *node) Fire(e *logrus.Entry) error {
	line, err := jsonLines{}.Format(e)
	n.mutex.Lock()
	n.messages = append(n.messages, string(line))
	n.mutex.Unlock()
	select {
	case n.logged <- struct{}{}:
	default:
	}
	return err
}

// wait returns the first line of the log that has text.
func (n *node) wait(text string, ended <-chan error) string {
	n.t.Helper()
	for {
		n.mutex.Lock()
		messages := n.messages
		n.mutex.Unlock()
		if i := slices.IndexFunc(messages, func(m string) bool { return strings.Contains(m, text) }); i >= 0 {
			return messages[i]
		}
		select {
		case <-n.logged:
		case err := <-ended:
			n.t.Fatalf("ended before it logged %q: %v", text, err)
		}
	}
}

// curl returns what Debian's curl prints, or its complaint.
func (n *node) curl(args ...string) string {
	n.t.Helper()
	need.Programs(n.t, "/usr/bin/curl")
	output, err := exec.CommandContext(n.t.Context(), "/usr/bin/curl", append([]string{"-sS", "--unix-socket", n.dir + "/s"}, args...)...).CombinedOutput()
	if err != nil {
		return fmt.Sprintf("%s%v", output, err)
	}
	return string(output)
}

// dial speaks gRPC with the member and returns an error when that does not work.
func (n *node) dial(security credentials.TransportCredentials) error {
	conn, err := grpc.NewClient("passthrough:///localhost", grpc.WithTransportCredentials(security),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", n.dir+"/s")
		}))
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = grpc_health_v1.NewHealthClient(conn).Check(n.t.Context(), &grpc_health_v1.HealthCheckRequest{})
	return err
}

func (n *node) expect(what, got, want string) {
	n.t.Helper()
	if !strings.Contains(got, want) {
		n.t.Errorf("%s: %q, want %q", what, got, want)
	}
}

func TestPlain(t *testing.T) {
	n := start(t)
	n.expect("health", n.curl("http://h/health"), `{"health":"true","reason":""}`)
	n.expect("HTTP/2 if you can", n.curl("--http2", "http://h/version"), `"etcdserver":"3.7.`)
	n.expect("the version of the file", n.curl("http://h/version"), `"storage":"3.6.0"`)
	if err := n.dial(insecure.NewCredentials()); err != nil {
		t.Error(err)
	}
}

func TestJSON(t *testing.T) {
	n := start(t, "--bcrypt-cost=4")
	n.expect("a put", n.curl("-d", `{"key":"YQ==","value":"YQ=="}`, "http://h/v3/kv/put"), `"revision":"2"`)
	n.expect("counts", n.curl("http://h/metrics"), `grpc_server_started_total{grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"} 1`)
	n.expect("user", n.curl("-d", `{"name":"root","password":"pw"}`, "http://h/v3/auth/user/add"), `"revision":"2"`)
	n.expect("role", n.curl("-d", `{"user":"root","role":"root"}`, "http://h/v3/auth/user/grant"), `"revision":"2"`)
	n.expect("checks", n.curl("-d", `{}`, "http://h/v3/auth/enable"), `"revision":"2"`)
	get := []string{"-d", `{"key":"YQ=="}`, "http://h/v3beta/kv/range"}
	n.expect("a get by nobody", n.curl(get...), `{"code":3,"message":"etcdserver: user name is empty"}`)
	_, rest, _ := strings.Cut(n.curl("-d", `{"name":"root","password":"pw"}`, "http://h/v3/auth/authenticate"), `"token":"`)
	token, _, _ := strings.Cut(rest, `"`)
	n.expect("a get by root", n.curl(append(get, "-H", "Authorization: "+token)...), `"value":"YQ=="`)
	n.expect("v2 by nobody", n.curl("http://h/v2/keys/a"), `"Insufficient credentials"`)
	n.expect("v2 by root", n.curl("http://root:pw@h/v2/keys/"), `"action":"get"`)
	n = start(t, "--enable-grpc-gateway=false")
	n.expect("without JSON", n.curl(get...), "404 page not found")
}

func TestV2(t *testing.T) {
	n := start(t)
	n.expect("a put", n.curl("-X", "PUT", "-d", "value=there", "http://h/v2/keys/hello"), `"action":"set"`)
	n.expect("a get", n.curl("http://h/v2/keys/hello"), `"value":"there"`)
	n.expect("a list for others", n.curl("http://h/new?size=3"), "/v2/keys/")
	n = start(t, "--enable-v2=false")
	n.expect("without v2", n.curl("http://h/v2/keys/hello"), "404 page not found")
}

func TestTLS(t *testing.T) {
	ca := tlstest.New(t)
	cert, key := ca.Issue("server", "localhost")
	clientCert, clientKey := ca.Issue("client")
	pair, err := tls.LoadX509KeyPair(clientCert, clientKey)
	if err != nil {
		t.Fatal(err)
	}
	// The same socket with and without TLS.
	n := start(t, "--listen-client-urls=unixs://DIR/s,unix://DIR/s", "--cert-file="+cert, "--key-file="+key, "--trusted-ca-file="+ca.File, "--client-cert-auth")
	n.expect("plain", n.curl("http://localhost/health"), `"true"`)
	n.expect("no certificate", n.curl("--cacert", ca.File, "https://localhost/health"), "exit status")
	n.wait("rejected connection on client endpoint", nil)
	n.expect("certificate", n.curl("--cacert", ca.File, "--cert", clientCert, "--key", clientKey, "https://localhost/health"), `"true"`)
	config := &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{pair}}
	if err := n.dial(credentials.NewTLS(config)); err != nil {
		t.Error(err)
	}
	if err := n.dial(insecure.NewCredentials()); err != nil {
		t.Error(err)
	}
}

func TestAutoTLS(t *testing.T) {
	n := start(t, "--listen-client-urls=unixs://DIR/s", "--auto-tls", "--peer-auto-tls", "--listen-peer-urls=https://127.0.0.1:0", "--tls-min-version=TLS1.3")
	n.expect("health", n.curl("-k", "https://localhost/health"), `"true"`)
	n.expect("an old version", n.curl("-k", "--tls-max", "1.2", "https://localhost/health"), "exit status")
	n.expect("without TLS", n.curl("http://localhost/health"), "this port requires TLS: use https")
}

func TestHTTPApart(t *testing.T) {
	n := start(t, "--listen-client-urls=unix://DIR/rpc", "--listen-client-http-urls=unix://DIR/s", "--listen-metrics-urls=unix://DIR/m")
	n.expect("health", n.curl("http://h/health"), `"true"`)
	n.expect("metrics", n.curl("--unix-socket", n.dir+"/m", "http://h/metrics"), "grpc_server_started_total")
	n.expect("version beside the metrics", n.curl("--unix-socket", n.dir+"/m", "http://h/version"), "404")
	n.expect("HTTP where gRPC is", n.curl("--unix-socket", n.dir+"/rpc", "http://h/health"), "exit status")
}

func TestProbes(t *testing.T) {
	n := start(t)
	for path, want := range map[string]string{
		"livez": "ok\n", "readyz": "ok\n", "livez?verbose": "[+]serializable_read ok\nok\n",
		"readyz?verbose&exclude=non_learner": "[+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\nok\n",
		"readyz/linearizable_read?verbose":   "[+]linearizable_read ok\nok\n",
		"health?serializable=true":           `{"health":"true","reason":""}`,
		"readyz/nothing":                     "404 page not found\n",
	} {
		if got := n.curl("http://h/" + path); got != want {
			t.Errorf("%s: %q, want %q", path, got, want)
		}
	}
}

func TestStrangers(t *testing.T) {
	n := start(t, "--host-whitelist=good", "--cors=http://page")
	n.expect("a name that is not ours", n.curl("http://evil:2379/health"), "--host-whitelist")
	n.expect("a page of ours", n.curl("-i", "-H", "Origin: http://page", "http://good:2379/health"), "Access-Control-Allow-Origin: http://page")
	if got := n.curl("-i", "-H", "Origin: http://other", "http://good/health"); strings.Contains(got, "Access-Control") {
		t.Error("a page of others may ask: ", got)
	}
}

func TestRefusals(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	ca := tlstest.New(t)
	cert, _ := ca.Issue("a")
	_, key := ca.Issue("b")
	for want, args := range map[string][]string{
		"address already in use":            {"--listen-client-urls=http://" + taken.Addr().String()},
		"--cert-file, --key-file":           {"--listen-client-urls=https://127.0.0.1:0"},
		"for metrics secure url":            {"--listen-metrics-urls=https://127.0.0.1:0"},
		"does not match public key":         {"--cert-file=" + cert, "--key-file=" + key},
		"unexpected TLS cipher suite":       {"--cert-file=" + cert, "--key-file=" + key, "--cipher-suites=NULL"},
		"does not include this member":      {"--initial-cluster=b=http://127.0.0.1:2380"},
		"cannot parse the initial cluster":  {"--initial-cluster=http://127.0.0.1:2380"},
		"improperly formatted log rotation": {"--enable-log-rotation", "--log-outputs=DIR/log", "--log-rotation-config-json={"},
	} {
		n := &node{t: t, dir: t.TempDir(), logged: make(chan struct{}, 1)}
		if err := n.run(t.Context(), args...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", args, err, want)
		}
		if _, err := os.Stat(n.dir + "/data/db"); err == nil && !strings.Contains(want, "member") {
			t.Errorf("%q: the data was begun", args)
		}
	}
}
