package lock

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"
)

const (
	// drainTimeout is Zincati's: a server may drain the node before it responds.
	drainTimeout   = 30 * time.Minute
	releaseTimeout = 5 * time.Minute

	zincatiApp = "de35106b6ec24688b63afddaa156679b"
)

// FleetLockID returns the node ID that Zincati sends, by which a draining server finds the
// Kubernetes node: what `systemd-id128 machine-id -a` derives for Zincati's application ID.
// Text that is no machine ID is returned as it is.
func FleetLockID(machineID string) string {
	key, err := hex.DecodeString(machineID)
	if err != nil || len(key) != 16 {
		return machineID
	}
	app, _ := hex.DecodeString(zincatiApp) // a constant
	mac := hmac.New(sha256.New, key)
	_, _ = mac.Write(app) // it never fails
	id := mac.Sum(nil)[:16]
	id[6] = id[6]&0x0f | 0x40 // UUID version 4
	id[8] = id[8]&0x3f | 0x80 // and variant 1
	return hex.EncodeToString(id)
}

// FleetLock is a client of https://coreos.github.io/zincati/development/fleetlock/protocol/.
// Both calls may be repeated.
type FleetLock struct {
	URL, ID, Group string
	HTTP           *http.Client
}

// Acquire asks for permission to reboot.
func (f FleetLock) Acquire(ctx context.Context) error { return f.post(ctx, "pre-reboot", drainTimeout) }

// Release reports that the node is back.
func (f FleetLock) Release(ctx context.Context) error {
	return f.post(ctx, "steady-state", releaseTimeout)
}

func (f FleetLock) post(ctx context.Context, endpoint string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	body, err := json.Marshal(map[string]map[string]string{"client_params": {"id": f.ID, "group": f.Group}})
	if err != nil {
		return err
	}
	address, err := url.JoinPath(f.URL, "v1", endpoint)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("fleet-lock-protocol", "true")
	request.Header.Set("Content-Type", "application/json")
	response, err := f.HTTP.Do(request)
	if err != nil {
		return fmt.Errorf("cannot reach the FleetLock server: %w", err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.Request.Method != http.MethodPost { // a login page's 200 is no permit
		return fmt.Errorf("cannot use the FleetLock server: it redirects to %s", response.Request.URL.Redacted())
	}
	if response.StatusCode == http.StatusOK {
		return nil
	}
	var failure struct{ Kind, Value string }
	if json.NewDecoder(io.LimitReader(response.Body, 4<<10)).Decode(&failure) != nil || failure.Kind == "" {
		return fmt.Errorf("cannot use the FleetLock server: HTTP status %d", response.StatusCode)
	}
	return Refusal(fmt.Sprintf("the FleetLock server refused: %s (%s)", failure.Value, failure.Kind))
}
