//go:build full

package applets

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/emptypb"
)

// Every HTTP route and gRPC method that a release serves to clients is still served.
func TestReleasedRoutes(t *testing.T) { eachRelease(t, checkRoutes) }

func checkRoutes(t *testing.T, released string) {
	source := filepath.Join(filepath.Dir(released), "..")
	t.Run("kvd", func(t *testing.T) {
		args := strings.Fields("kvd --enable-v2 --enable-pprof --data-dir data --listen-client-urls unix://api:1 --advertise-client-urls unix://api:1")
		old, now := startDaemon(t, released, args, "/readyz"), startDaemon(t, "corebox", args, "/readyz")
		methods := grpcMethods("etcdserverpb", "v3lockpb", "v3electionpb", "grpc.health.v1")
		compareHTTP(t, old, now, 150, slices.Concat(routeTable(t, source, "pkg/kv/v2api/*.go", "pkg/kv/daemon/*.go"), gatewayRoutes(methods), []string{
			"GET /livez", "GET /livez/serializable_read", "GET /readyz", "GET /readyz/data_corruption", "GET /readyz/serializable_read",
			"GET /readyz/linearizable_read", "GET /readyz/non_learner", "GET /debug/pprof/", "GET /debug/pprof/cmdline",
			"PUT /v2/keys/a", "GET /v2/keys/a", "HEAD /v2/keys/a", "POST /v2/keys/queue", "DELETE /v2/keys/a",
		}))
		compareGRPC(t, filepath.Join(old, apiSocket), filepath.Join(now, apiSocket), 45, methods)
	})
	t.Run("boxd", func(t *testing.T) {
		args := strings.Fields("boxd --host unix://DIR/api:1 --data-root DIR/root --exec-root DIR/run")
		old, now := startDaemon(t, released, args, "/_ping"), startDaemon(t, "corebox", args, "/_ping")
		compareHTTP(t, old, now, 60, append(routeTable(t, source, "pkg/box/api/api.go"),
			"GET /images/a/json", "GET /images/a/history", "GET /images/a/get", "POST /images/a/tag?repo=b", "POST /images/a/push", "DELETE /images/a",
			"GET /v1.40/containers/json"))
		compareGRPC(t, filepath.Join(old, "run/cri.sock"), filepath.Join(now, "run/cri.sock"), 30, grpcMethods("runtime.v1"))
	})
}

const apiSocket = "api:1"

// startDaemon returns the directory of a daemon that has no network, once it responds to a path.
func startDaemon(t *testing.T, binary string, args []string, ready string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	cmd := exec.CommandContext(t.Context(), "/usr/bin/unshare", "--net", "--mount", "/bin/sh", "-c", `ip link set lo up && exec "$@"`, "sh", binary)
	for _, arg := range args {
		cmd.Args = append(cmd.Args, strings.ReplaceAll(arg, "DIR", dir))
	}
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = dir, t.Output(), time.Minute
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(50 * time.Millisecond) {
		got, err := request(dir, "GET "+ready)
		if got == "200" {
			return dir
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s is not ready: %s, %v", args[0], got, err)
		}
	}
}

// routeTable returns the patterns of the form "GET /path" in source files, with an invalid
// name for each wildcard.
func routeTable(t *testing.T, source string, patterns ...string) (routes []string) {
	t.Helper()
	route, wildcard := regexp.MustCompile(`"([A-Z]+ /[^" ]*)"`), regexp.MustCompile(`\{[^}]*\}`)
	for _, pattern := range patterns {
		files, err := filepath.Glob(filepath.Join(source, pattern))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
			for _, m := range route.FindAllStringSubmatch(readPage(t, file), -1) {
				routes = append(routes, wildcard.ReplaceAllString(m[1], "NONE!"))
			}
		}
	}
	return routes
}

func grpcMethods(packages ...protoreflect.FullName) (methods []protoreflect.MethodDescriptor) {
	for _, name := range packages {
		protoregistry.GlobalFiles.RangeFilesByPackage(name, func(file protoreflect.FileDescriptor) bool {
			for i := range file.Services().Len() {
				service := file.Services().Get(i)
				for j := range service.Methods().Len() {
					methods = append(methods, service.Methods().Get(j))
				}
			}
			return true
		})
	}
	return methods
}

func gatewayRoutes(methods []protoreflect.MethodDescriptor) (routes []string) {
	for _, m := range methods {
		paths := []string{strings.ToLower(fmt.Sprintf("/v3/%s/%s", m.Parent().Name(), m.Name()))}
		if rule, _ := proto.GetExtension(m.Options(), annotations.E_Http).(*annotations.HttpRule); rule != nil {
			paths = []string{rule.GetPost()}
			for _, other := range rule.GetAdditionalBindings() {
				paths = append(paths, other.GetPost())
			}
		}
		for _, path := range paths {
			for _, prefix := range []string{"/v3", "/v3beta", "/v3alpha"} {
				routes = append(routes, "POST "+prefix+strings.TrimPrefix(path, "/v3"))
			}
		}
	}
	return routes
}

const noRoute = "no such route"

// request sends a malformed body, and returns the status code or noRoute.
func request(dir, route string) (string, error) {
	method, path, _ := strings.Cut(route, " ")
	r, err := http.NewRequest(method, "http://localhost"+path, strings.NewReader("}"))
	if err != nil {
		return "", err
	}
	client := http.Client{Timeout: 2 * time.Minute, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(dir, apiSocket))
		},
	}}
	response, err := client.Do(r)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	switch response.StatusCode {
	case http.StatusMethodNotAllowed, http.StatusNotImplemented:
		return noRoute, nil
	case http.StatusNotFound: // of the route, or of the object that it names?
		if body, err := io.ReadAll(response.Body); err != nil || regexp.MustCompile(`page not found|"Not Found"`).Match(body) {
			return noRoute, err
		}
	}
	return fmt.Sprint(response.StatusCode), nil
}

func compareHTTP(t *testing.T, old, now string, atLeast int, routes []string) {
	t.Helper()
	served := 0
	for _, route := range routes {
		want, err := request(old, route)
		if err != nil {
			t.Fatal(err)
		}
		if want == noRoute {
			continue
		}
		served++
		if got, err := request(now, route); got != want {
			t.Errorf("%s: got %s (%v), and the release responds %s", route, got, err, want)
		}
	}
	for _, route := range []string{"GET /none", "POST /v3/kv/none", "GET /images/a/none"} {
		if got, err := request(now, route); got != noRoute {
			t.Errorf("%s: got %s (%v), so the test cannot see that a route is gone", route, got, err)
		}
	}
	if t.Logf("%d routes", served); served < atLeast {
		t.Error("the release has more than that: are its tables still parsed?")
	}
}

// implemented sends an empty request. A call that is still waiting after the timeout counts.
func implemented(t *testing.T, socket, method string, timeout time.Duration) bool {
	t.Helper()
	conn, err := grpc.NewClient("unix://"+socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	err = conn.Invoke(ctx, method, &emptypb.Empty{}, &emptypb.Empty{}, grpc.WaitForReady(true))
	return status.Code(err) != codes.Unimplemented
}

func compareGRPC(t *testing.T, old, now string, atLeast int, methods []protoreflect.MethodDescriptor) {
	t.Helper()
	if implemented(t, now, "/none.None/None", 2*time.Minute) {
		t.Fatal("the test cannot see that a method is gone")
	}
	served := 0
	for _, m := range methods {
		name := fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name())
		if implemented(t, now, name, 2*time.Second) {
			served++
		} else if implemented(t, old, name, time.Minute) {
			t.Errorf("the released method %s is gone", name)
		}
	}
	if t.Logf("%d methods", served); served < atLeast {
		t.Error("the release has more than that: is a service gone?")
	}
}
