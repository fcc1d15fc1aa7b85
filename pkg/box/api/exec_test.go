package api

import (
	"bufio"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
)

// Compose attaches to an exec, and then starts it once more. It gives up if that is not a success.
func TestSecondStartOfAnExec(t *testing.T) {
	c := newRawClient(t)
	c.expect("POST /containers/create?name=web", `{"Image": "busybox", "Cmd": ["sleep", "600"], "HostConfig": {"NetworkMode": "none"}}`, 201)
	c.expect("POST /containers/web/start", "", 204)
	x := need(c.Exec(need(c.Find("web"))(t), container.ExecCreateRequest{Cmd: []string{"sleep", "600"}}))(t)
	start := "/exec/" + x.ID + "/start"
	c.expect("POST "+start, `{"Detach": true}`, 200)
	first, _ := x.State()

	c.expect("POST "+start, `{"Detach": true}`, 409)
	in := bufio.NewReader(c.upgrade(start, "Content-Type: application/json\r\nContent-Length: 2\r\n\r\n{}"))
	if response := need(http.ReadResponse(in, nil))(t); response.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("an attached start got %s", response.Status)
	}
	if said := string(need(io.ReadAll(in))(t)); !strings.Contains(said, "has already run") {
		t.Errorf("the stream has %q", said)
	}
	if now, _ := x.State(); now != first {
		t.Errorf("the process was %d, and is %d", first, now)
	}
}
