package engine_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func logging(driver, script string, options map[string]string) container.CreateRequest {
	config := shell(script)
	config.Labels, config.Env = map[string]string{"team": "shop", "other": "x"}, []string{"STAGE=test"}
	return container.CreateRequest{Config: config, HostConfig: &container.HostConfig{NetworkMode: "none", LogConfig: container.LogConfig{Type: driver, Config: options}}}
}

func TestLogOptions(t *testing.T) {
	e := enginetest.Start(t)
	const tag = `{{upper (index .ContainerLabels "team")}}/{{truncate .ImageName 4}}/{{(.ExtraAttributes nil).STAGE}}`
	c, _, _ := run(t, e, logging("", "echo hello", map[string]string{"labels": "team", "env-regex": "^ST", "tag": tag, "mode": "non-blocking"}))
	r := c.Record()
	path, _, _, _ := e.Files(r.ID)
	text, err := os.ReadFile(path)
	must(t, err)
	if want := `{"log":"hello\n","stream":"stdout","attrs":{"STAGE":"test","tag":"SHOP/busy/test","team":"shop"},"time":"`; !strings.HasPrefix(string(text), want) {
		t.Errorf("the log holds %s", text)
	}
	if shown := r.EffectiveLogConfig().Config; shown["max-size"] != "10m" || shown["max-file"] != "3" || shown["labels"] != "team" {
		t.Errorf("inspection shows %v", shown)
	}
	for driver, options := range map[string]map[string]string{
		"json-file": {"mode": "fast"}, "local": {"env-regex": "("}, "journald": {"tag": `{{index .ContainerArgs 9}}`},
		"syslog": {"syslog-address": "http://x"}, "fluentd": {"syslog-format": "rfc5424"},
	} {
		if _, err := e.Create("", logging(driver, "", options)); err == nil {
			t.Errorf("%s accepts %v", driver, options)
		}
	}
}

func TestRemoteLogs(t *testing.T) {
	e := enginetest.Start(t)
	socket := filepath.Join(t.TempDir(), "s")
	ask := logging("syslog", "echo hello", map[string]string{"syslog-address": "unixgram://" + socket, "tag": "{{.Name}}"})
	c, err := e.Create("web", ask)
	must(t, err)
	if err := e.Start(c); err == nil || !strings.Contains(err.Error(), "failed to initialize logging driver") {
		t.Fatalf("without a server: %v", err)
	}
	server, err := net.ListenPacket("unixgram", socket)
	must(t, err)
	defer func() { _ = server.Close() }()
	follow(t, e, c)
	must(t, server.SetReadDeadline(time.Now().Add(time.Minute)))
	got := make([]byte, 1000)
	n, _, err := server.ReadFrom(got)
	must(t, err)
	if text := string(got[:n]); !strings.HasPrefix(text, "<30>") || !strings.Contains(text, " web[") || !strings.HasSuffix(text, "]: hello\n") {
		t.Errorf("the server got %q", text)
	}

	// A server that is down holds up neither the container nor its exit, and the local copy is whole.
	c, _, _ = run(t, e, logging("fluentd", "busybox seq 3000", map[string]string{"fluentd-address": "unix://" + socket + ".absent", "fluentd-async": "true"}))
	path, _, _, _ := e.Files(c.Record().ID)
	text, err := os.ReadFile(path)
	must(t, err)
	if got := fmt.Sprint(strings.Count(string(text), "\n")); got != "3000" {
		t.Errorf("the local copy has %s lines", got)
	}
}

func TestFollowATruncatedLog(t *testing.T) {
	e := enginetest.Start(t)
	c := start(t, e, "web", logging("", "trap 'echo after; exit' USR1; echo a longer line before; sleep 1000 & wait", nil))
	path, _, _, _ := e.Files(c.Record().ID)
	var got []string
	must(t, e.Logs(t.Context(), c, engine.LogQuery{Tail: -1, Follow: true}, func(line engine.Line) error {
		got = append(got, line.Log)
		if len(got) > 1 {
			return nil
		}
		must(t, os.Truncate(path, 0))
		return e.Kill(c, syscall.SIGUSR1)
	}))
	if len(got) != 2 || got[1] != "after\n" {
		t.Errorf("the lines are %q", got)
	}
}
