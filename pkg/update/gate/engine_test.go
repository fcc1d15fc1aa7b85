package gate

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// mockEngine serves fixed responses by path. A POST has to have the body that follows its path.
// A response with a message is an error.
func mockEngine(t *testing.T, responses map[string]string) engineClient {
	socket := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", socket)
	require.NoError(t, err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		for key, text := range responses {
			path, wantedBody, _ := strings.Cut(key, " ")
			if path == r.URL.Path && strings.Contains(string(body), wantedBody) {
				if strings.HasPrefix(text, `{"message"`) {
					w.WriteHeader(http.StatusInternalServerError)
				}
				_, _ = io.WriteString(w, text)
				return
			}
		}
		http.NotFound(w, r)
	})}}
	server.Start()
	t.Cleanup(server.Close)
	return engineClient(socket)
}

func TestEngineClient(t *testing.T) {
	for exitCode, want := range []string{"<nil>", "exit code 1"} {
		engine := mockEngine(t, map[string]string{
			"/containers/json": `[{"Id":"removed-since"},{"Id":"1"}]`,
			"/info":            `{"Warnings":["cannot read one"]}`,
			"/containers/1/json": `{"Id":"1","Name":"/app","RestartCount":2,"HostConfig":{"RestartPolicy":{"Name":"always"}},
				"State":{"Status":"running","Health":{"Status":"starting"}},
				"Config":{"Labels":{"a":"b"},"Healthcheck":{"Test":["CMD-SHELL","a || b"],"StartPeriod":60000000000}}}`,
			`/containers/1/exec "Cmd":["/bin/sh","-c","a || b"]`: `{"Id":"x"}`,
			`/exec/x/start "Detach":true`:                        "",
			"/exec/x/json":                                       fmt.Sprintf(`{"Running":false,"ExitCode":%d}`, exitCode),
		})
		state, err := engine.state(t.Context())
		require.NoError(t, err)
		if len(state.containers) != 1 || len(state.warnings) != 1 {
			t.Fatalf("%+v", state)
		}
		c := state.containers[0]
		if c.name != "app" || c.labels["a"] != "b" || !c.policy.IsAlways() || c.restarts != 2 || c.health != "starting" || c.startPeriod != time.Minute {
			t.Errorf("%+v", c)
		}
		if got := fmt.Sprint(engine.runHealthTest(t.Context(), c)); got != want {
			t.Errorf("the health check gives %s, want %s", got, want)
		}
	}
}

func TestHealthCommand(t *testing.T) {
	for want, c := range map[string]struct{ test, shell []string }{
		"[]":            {test: []string{"NONE"}},
		"[probe a]":     {test: []string{"CMD", "probe", "a"}},
		"[bash -c a b]": {test: []string{"CMD-SHELL", "a b"}, shell: []string{"bash", "-c"}},
	} {
		if got := fmt.Sprint(healthCommand(c.test, c.shell)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestOnlyAFinishedHealthCheckPasses(t *testing.T) {
	for _, state := range []string{`{"Running":true,"ExitCode":0}`, `{"Running":false}`, `not JSON`} {
		engine := mockEngine(t, map[string]string{"/containers/1/exec": `{"Id":"x"}`, "/exec/x/start": "", "/exec/x/json": state})
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		if engine.runHealthTest(ctx, containerState{id: "1"}) == nil {
			t.Errorf("passes with %s", state)
		}
		cancel()
	}
}

func TestContainerWithoutAHealthCheck(t *testing.T) {
	engine := mockEngine(t, map[string]string{
		"/containers/json": `[{"Id":"1"},{"Id":"2"}]`, "/info": `{}`,
		"/containers/1/json": `{"HostConfig":{},"State":{"Status":"running"},"Config":{}}`,
		"/containers/2/json": `{"HostConfig":{},"State":{"Status":"running"}}`,
	})
	if state, err := engine.state(t.Context()); err != nil || len(state.containers) != 2 {
		t.Errorf("%+v, %v", state, err)
	}
}

func TestEngineThatAnswersWithAnErrorIsNotHealthy(t *testing.T) {
	engine := mockEngine(t, map[string]string{"/containers/json": `[]`, "/info": `{"message":"broken"}`})
	if state, err := engine.state(t.Context()); err == nil {
		t.Errorf("got %+v", state)
	}
}
