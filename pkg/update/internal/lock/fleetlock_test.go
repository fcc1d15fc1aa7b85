package lock

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// patience is a server that grants the lock, and notes how long the client would have waited.
type patience time.Duration

func (p *patience) RoundTrip(r *http.Request) (*http.Response, error) {
	deadline, _ := r.Context().Deadline()
	*p = patience(time.Until(deadline))
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Request: r}, nil
}

func TestFleetLockWaitsForADrain(t *testing.T) {
	var server patience
	err := FleetLock{URL: "http://fleetlock.invalid", HTTP: &http.Client{Transport: &server}}.Acquire(t.Context())
	if waits := time.Duration(server); err != nil || waits < 25*time.Minute {
		t.Errorf("it waits for %v: %v", waits, err)
	}
}

func TestOnlyTheServersConsentIsAPermit(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/free/v1/pre-reboot", "/login":
		case "/full/v1/pre-reboot":
			http.Error(w, `{"kind":"failed_lock","value":"semaphore full"}`, http.StatusConflict)
		case "/proxy/v1/pre-reboot":
			http.Error(w, `{}`, http.StatusBadGateway)
		case "/portal/v1/pre-reboot":
			http.Redirect(w, r, "/login", http.StatusFound)
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	for path, want := range map[string]string{
		"/free": "<nil>", "/full": "refused: semaphore full", "/proxy": "status 502", "/portal": "redirects to", "/other": "status 404",
	} {
		err := FleetLock{URL: server.URL + path, HTTP: server.Client()}.Acquire(t.Context())
		refused := errors.As(err, new(Refusal))
		if !strings.Contains(fmt.Sprint(err), want) || refused != (path == "/full") {
			t.Errorf("%s: got %v, want %q", path, err, want)
		}
	}
}

func TestFleetLockReleasesUnderZincatisID(t *testing.T) {
	requests := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- fmt.Sprintf("%s %s %s %s", r.URL.Path, r.Header.Get("fleet-lock-protocol"), r.Header.Get("Content-Type"), body)
	}))
	defer server.Close()
	for machineID, id := range map[string]string{"00112233445566778899aabbccddeeff": "eee0097b460c4b2dbf94510d0330626c", "abcd": "abcd"} {
		err := FleetLock{URL: server.URL, ID: FleetLockID(machineID), Group: "web", HTTP: server.Client()}.Release(t.Context())
		if err != nil || len(requests) != 1 {
			t.Fatalf("%d requests: %v", len(requests), err)
		}
		if got, want := <-requests, `/v1/steady-state true application/json {"client_params":{"group":"web","id":"`+id+`"}}`; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
