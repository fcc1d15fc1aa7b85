package agent

import (
	"bufio"
	"cmp"
	"io"
	"net/http"
	"net/http/httputil"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/events"
)

// This file gives the requests to the Docker port their events. Only the client's direction is parsed, so responses, streams and
// half-closes pass as they are. httputil.ReverseProxy would lose the input of a session that boxd begins with 200 instead of 101.

// passRequests copies a connection's requests to boxd, and shows each to see BEFORE boxd gets any of it.
// It writes each request anew, so boxd cannot find another one in the same bytes.
func passRequests(boxd io.Writer, client *bufio.Reader, see func(dockerRequest)) error {
	for {
		r, err := http.ReadRequest(client)
		if err != nil {
			return err
		}
		request := parseDockerRequest(r)
		see(request)
		if request.isSession { // if boxd refuses the session, it must not read the stream as further requests
			r.Header.Set("Connection", "close, Upgrade")
		}
		if err := writeRequest(boxd, r); err != nil {
			return err
		}
		if request.isSession {
			_, err := client.WriteTo(boxd)
			return err
		}
	}
}

// writeRequest keeps the version of HTTP and holds no part of the body back, unlike Request.Write.
func writeRequest(w io.Writer, r *http.Request) error {
	head, err := httputil.DumpRequest(r, false)
	if err != nil {
		return err
	}
	if _, err := w.Write(head); err != nil {
		return err
	}
	if len(r.TransferEncoding) == 0 {
		_, err := io.Copy(w, r.Body)
		return err
	}
	if _, err := io.Copy(httputil.NewChunkedWriter(w), r.Body); err != nil {
		return err
	}
	_, err = io.WriteString(w, "0\r\n\r\n")
	return err
}

// A dockerRequest is what every role may know of a request.
type dockerRequest struct {
	verb      string // "" for a read
	command   string // made of constants only
	target    string // "" for the node
	isSession bool   // boxd may take the connection over
}

// parseDockerRequest reads the path as boxd does. A request that it does not know is a change, unless its method only reads.
func parseDockerRequest(r *http.Request) dockerRequest {
	parts := strings.Split(path.Clean("/" + r.URL.Path)[1:], "/")
	if len(parts) > 1 && strings.HasPrefix(parts[0], "v") && strings.Contains(parts[0], ".") {
		parts = parts[1:]
	}
	kind, action, name := strings.TrimSuffix(parts[0], "s"), parts[len(parts)-1], ""
	switch {
	case r.Method == http.MethodDelete && (len(parts) == 2 || kind == "image"):
		action, name = "rm", action
	case len(parts) > 2:
		name = parts[1]
	case action == "create":
		name = strings.TrimPrefix(r.URL.Query().Get("name"), "/")
	}
	request := dockerCommand(r.Method, kind, action)
	if r.Header.Get("Upgrade") != "" {
		request.isSession = true
		request.verb, request.command = cmp.Or(request.verb, "docker"), cmp.Or(request.command, "request")
	}
	if len(name) == 64 { // an ID, which docker ps shortens too
		name = name[:12]
	}
	if name != "" && slices.Contains([]string{"container", "volume", "network"}, kind) {
		request.target = kind + "/" + name
	}
	return request
}

// dockerCommand takes the first and the last part of a path. It uses the verbs of appctl where they fit.
func dockerCommand(method, kind, action string) dockerRequest {
	switch method + " " + kind + " " + action {
	case "POST container wait", "POST container resize", "POST exec resize": // they only accompany a session
		return dockerRequest{}
	case "POST container exec":
		return dockerRequest{verb: "exec", command: "exec"}
	case "POST exec start":
		return dockerRequest{verb: "exec", command: "exec start", isSession: true}
	case "POST container create", "POST container start":
		return dockerRequest{verb: "run", command: action}
	case "POST container attach", "GET container ws":
		return dockerRequest{verb: "run", command: "attach", isSession: true}
	case "POST container restart":
		return dockerRequest{verb: "restart", command: action}
	case "PUT container archive":
		return dockerRequest{verb: "cp", command: "cp, upload"}
	case "GET container archive":
		return dockerRequest{verb: "cp", command: "cp, download"}
	case "GET container export":
		return dockerRequest{verb: "cp", command: action}
	case "GET image get":
		return dockerRequest{verb: "cp", command: "save"}
	case "POST container send", "POST container receive", "POST container freeze":
		return dockerRequest{verb: "docker", command: "container " + action, isSession: true}
	case "POST build build", "POST session session", "POST grpc grpc":
		return dockerRequest{verb: "docker", command: "build"}
	case "POST image create":
		return dockerRequest{verb: "docker", command: "image pull"}
	case "POST commit commit":
		return dockerRequest{verb: "docker", command: action}
	}
	isKnownKind := slices.Contains(strings.Fields("container image volume network build"), kind)
	isKnownAction := slices.Contains(strings.Fields("create rm prune stop kill pause unpause rename update connect disconnect load tag push"), action)
	switch {
	case method == http.MethodGet || method == http.MethodHead:
		return dockerRequest{}
	case isKnownKind && isKnownAction:
		return dockerRequest{verb: "docker", command: kind + " " + action}
	}
	return dockerRequest{verb: "docker", command: "request"}
}

// A dockerLog records the requests of all connections, because one command opens several.
type dockerLog struct {
	node   string
	record func(events.Event)

	mu   sync.Mutex
	last events.Event
}

func (l *dockerLog) add(author events.Event, r dockerRequest) {
	if r.verb == "" {
		return
	}
	e := author
	e.Time, e.Result = time.Now(), events.Started
	e.Verb, e.Target, e.Detail = r.verb, cmp.Or(r.target, "node/"+l.node), "docker "+r.command
	l.mu.Lock()
	defer l.mu.Unlock()
	if isSameCommand(l.last, e) {
		return
	}
	l.last = e
	l.record(e)
}

// isSameCommand knows the two commands with further requests: docker run attaches and then starts, and a build opens several sessions.
func isSameCommand(last, next events.Event) bool {
	isSameCaller := last.Author == next.Author && last.Role == next.Role
	isSoon := next.Time.Sub(last.Time) < 5*time.Second
	isRun := last.Detail == "docker attach" && next.Detail == "docker start"
	isBuild := last.Detail == "docker build" && next.Detail == "docker build"
	return isSameCaller && isSoon && last.Target == next.Target && (isRun || isBuild)
}
