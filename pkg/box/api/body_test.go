package api

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image/registry"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// A rawClient speaks to an API byte by byte.
type rawClient struct {
	*engine.Engine
	t       *testing.T
	handler http.Handler
	socket  string
}

func newRawClient(t *testing.T) *rawClient {
	log := logrus.New()
	log.SetOutput(io.Discard)
	c := &rawClient{Engine: enginetest.Start(t), t: t, socket: "@" + engine.NewID()}
	c.handler = (&API{Engine: c.Engine, Registry: &registry.Client{Store: c.Images}, Log: logrus.NewEntry(log)}).Handler()
	l, err := net.Listen("unix", c.socket)
	c.check(err)
	server := &http.Server{Handler: c.handler}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
	return c
}

func (c *rawClient) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *rawClient) post(path, body string) (code int, response string) {
	r, w := httptest.NewRequest(http.MethodPost, path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/json")
	c.handler.ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

// upgrade sends a request; rest is its last header and its body.
func (c *rawClient) upgrade(path, rest string) net.Conn {
	conn, err := net.Dial("unix", c.socket)
	c.check(err)
	c.t.Cleanup(func() { _ = conn.Close() })
	c.check(conn.SetDeadline(time.Now().Add(time.Minute)))
	_, err = fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: tcp\r\nContent-Type: application/json\r\n%s", path, rest)
	c.check(err)
	return conn
}

func (c *rawClient) run(name string) *engine.Container {
	made, err := c.Create(name, container.CreateRequest{
		Config: &container.Config{Image: "busybox", Cmd: []string{"cat"}, OpenStdin: true}, HostConfig: &container.HostConfig{NetworkMode: "none"},
	})
	c.check(err)
	c.check(c.Start(made))
	return made
}

func TestAttachBodyIsNotInput(t *testing.T) {
	c := newRawClient(t)
	c.run("cat")
	for _, body := range []string{"Content-Length: 2\r\n\r\n{}", "Transfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n"} {
		conn := c.upgrade("/containers/cat/attach?stream=1&stdin=1&stdout=1", body+"typed\n")
		in := bufio.NewReader(conn)
		_, err := http.ReadResponse(in, nil)
		c.check(err)
		line, err := in.ReadString('\n')
		if c.check(err); line[min(8, len(line)):] != "typed\n" {
			t.Errorf("after %q the container has read %q", body, line)
		}
		c.check(conn.Close())
	}
}

func TestOutputDoesNotComeWithHeader(t *testing.T) {
	c := newRawClient(t)
	made := c.run("idle")
	for _, command := range [][]string{{"echo", "marker"}, {"marker"}} {
		x, err := c.Exec(made, container.ExecCreateRequest{Cmd: command, AttachStdout: true})
		c.check(err)
		began := time.Now()
		conn := c.upgrade("/exec/"+x.ID+"/start", "Content-Length: 2\r\n\r\n{}")
		<-x.Done() // a late client
		first := make([]byte, 8192)
		n, err := conn.Read(first)
		c.check(err)
		inTime := time.Since(began) < 2*time.Second
		rest, err := io.ReadAll(conn)
		if c.check(err); inTime && !strings.HasSuffix(string(first[:n]), "\r\n\r\n") || !strings.Contains(string(first[:n])+string(rest), "marker") {
			t.Errorf("%q: first %q, then %q", command, first[:n], rest)
		}
	}
}

func TestBodyLimit(t *testing.T) {
	c := newRawClient(t)
	body := func(size int) string {
		const frame = `{"Image": "busybox", "Labels": {"a": "%s"}}`
		return fmt.Sprintf(frame, strings.Repeat("x", size-len(frame)+len("%s")))
	}
	if code, response := c.post("/containers/create", body(MaxBody)); code != http.StatusCreated {
		t.Errorf("at the limit: %d %s", code, response)
	}
	for _, path := range []string{"/containers/create", "/networks/create", "/volumes/create", "/auth", "/exec/x/start"} {
		if code, response := c.post(path, body(MaxBody+1)); code != http.StatusRequestEntityTooLarge || !strings.Contains(response, "4 MiB") {
			t.Errorf("%s: %d %s", path, code, response)
		}
	}
}

func TestWarningsReachTheClient(t *testing.T) {
	c := newRawClient(t)
	warnings := func(path, body string) string {
		var response struct{ Warnings []string }
		_, text := c.post(path, body)
		c.check(json.Unmarshal([]byte(text), &response))
		return strings.Join(response.Warnings, "; ")
	}
	got := warnings("/containers/create?name=web", `{"Image": "busybox", "HostConfig": {"KernelMemory": 1, "KernelMemoryTCP": 0, "CpuCount": 2, "Dns": []}}`)
	if want := "KernelMemory is ignored: there is no such setting; CpuCount is ignored: it is for Windows"; got != want {
		t.Errorf("create: %q", got)
	}
	if got := warnings("/containers/web/update", `{"CpuShares": 2, "CgroupParent": "other", "Devices": []}`); got != "CgroupParent is ignored: it cannot be updated" {
		t.Errorf("update: %q", got)
	}
	for body, want := range map[string]string{`{"ClusterVolumeSpec": {}}`: "ClusterVolumeSpec", `{"Driver": "nfs"}`: "nfs"} {
		if code, response := c.post("/volumes/create", body); code < 400 || !strings.Contains(response, want) {
			t.Errorf("%s: %d %s", body, code, response)
		}
	}
}
