package lock

import (
	"net/http"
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
