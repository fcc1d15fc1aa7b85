package omaha

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

var (
	// ErrInProgress is Nebraska's response to every check between DownloadStarted and
	// Completed or Failed. Its earlier offer stands.
	ErrInProgress = errors.New("the update server considers an update of this node in progress")

	// ErrHeld means that the server's policy does not let this node update now. It is a
	// decision, not a failure; the error's text gives the reason.
	ErrHeld = errors.New("held by the update server")
)

const requestTimeout = time.Minute

// A Client speaks for one node.
type Client struct {
	URL       string // as in https://updates.example.com/v1/update
	AppID     string // "" for DefaultAppID
	MachineID string
	BootID    string
	Alias     string // the host name
	Track     string // the group
	Version   string // the running version
	Platform  string // its architecture and flavour
	HTTP      *http.Client
}

// Check returns the version that the node should update to, or "" if there is none.
// Callers test the error for ErrHeld and ErrInProgress.
func (c Client) Check(ctx context.Context) (version string, err error) {
	app, err := c.post(ctx, AppRequest{Ping: &Ping{Active: "1"}, UpdateCheck: &struct{}{}})
	if err != nil {
		return "", err
	}
	return c.offer(app)
}

// Ping tells the server that the node is alive, without asking for an update.
func (c Client) Ping(ctx context.Context) error {
	app, err := c.post(ctx, AppRequest{Ping: &Ping{Active: "1"}})
	if err != nil {
		return err
	}
	return c.statusError(app.Status)
}

// Report sends an event.
func (c Client) Report(ctx context.Context, e Event) error {
	event, err := e.request()
	if err != nil {
		return err
	}
	request := AppRequest{Events: []EventRequest{event}}
	if e == Declined() {
		request.Ping = &Ping{Active: "1"} // corrects the version that Nebraska has just assumed
	}
	app, err := c.post(ctx, request)
	if err != nil {
		return err
	}
	return c.statusError(app.Status)
}

func (c Client) offer(app AppResponse) (string, error) {
	if app.Status == "error-noPackageFound" { // Nebraska: the group's channel is empty
		return "", nil
	}
	if err := c.statusError(app.Status); err != nil {
		return "", err
	}
	check := app.UpdateCheck
	switch {
	case check == nil:
		return "", errors.New("cannot use the Omaha response: it has no updatecheck")
	case check.Status == StatusNoUpdate && check.Hold != "":
		return "", fmt.Errorf("%w: %s", ErrHeld, Printable(check.Hold, MaxReason))
	case check.Status == StatusNoUpdate:
		return "", nil
	case check.Status != StatusOK:
		return "", fmt.Errorf("cannot check for updates: the Omaha server responds %.80q", check.Status)
	case check.Manifest == nil:
		return "", errors.New("cannot use the Omaha response: it offers an update without a version")
	}
	version := FromSemver(check.Manifest.Version)
	if err := manifest.ValidVersion(version); err != nil {
		return "", fmt.Errorf("cannot use the Omaha response: %w", err)
	}
	return version, nil
}

// statusError interprets an application's status. Nebraska reports its policy as errors.
func (c Client) statusError(status string) error {
	switch status {
	case StatusOK, "":
		return nil
	case "error-updateInProgressOnInstance":
		return ErrInProgress
	case "error-updatesDisabled":
		return fmt.Errorf("%w: updates are disabled for group %s, or limited to office hours", ErrHeld, c.Track)
	case "error-maxUpdatesPerPeriodLimitReached", "error-maxConcurrentUpdatesLimitReached":
		return fmt.Errorf("%w: other nodes of group %s update first", ErrHeld, c.Track)
	case "error-maxTimedOutUpdatesLimitReached":
		return fmt.Errorf("%w: too many updates in group %s timed out", ErrHeld, c.Track)
	case StatusUnregistered:
		return errors.New("cannot register with the Omaha server: it is full, or rejects this node's machine ID or version")
	}
	hint := ""
	if c.AppID == "" {
		hint = "; Nebraska chooses the IDs of its applications, so it needs OMAHA_APP_ID"
	}
	return fmt.Errorf("cannot use the Omaha server: it responds %.80q; check that it has the application %s and the group %q%s", status, c.appID(), c.Track, hint)
}

func (c Client) appID() string { return cmp.Or(c.AppID, DefaultAppID) }

func (c Client) post(ctx context.Context, app AppRequest) (AppResponse, error) {
	app.ID, app.Version, app.Track = c.appID(), ToSemver(c.Version), c.Track
	app.MachineID, app.BootID, app.Alias, app.Platform = c.MachineID, c.BootID, c.Alias, c.Platform
	system := OS{Platform: "corebox", Arch: "x64"}
	app.Board = "amd64-usr"
	// Nebraska does not know Omaha's name for arm64, and without Flatcar's board would assume amd64.
	if manifest.Platform(c.Platform).Architecture() == "arm64" {
		system.Arch, app.Board = "arm64", "arm64-usr"
	}
	body, err := xml.Marshal(Request{Protocol: Protocol, IsMachine: "1", Apps: []AppRequest{app}, OS: system})
	if err != nil {
		return AppResponse{}, fmt.Errorf("cannot encode the Omaha request: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.URL, bytes.NewReader(append([]byte(xml.Header), body...)))
	if err != nil {
		return AppResponse{}, fmt.Errorf("cannot use the Omaha server's URL: %w", errors.Unwrap(err))
	}
	request.Header.Set("Content-Type", "text/xml")
	reply, err := cmp.Or(c.HTTP, http.DefaultClient).Do(request)
	if err != nil {
		return AppResponse{}, fmt.Errorf("cannot reach the Omaha server: %w", err)
	}
	defer func() { _ = reply.Body.Close() }()
	if reply.StatusCode != http.StatusOK {
		return AppResponse{}, fmt.Errorf("cannot use the Omaha server %s: HTTP %d %s", request.URL.Redacted(), reply.StatusCode, http.StatusText(reply.StatusCode))
	}
	response, err := ReadResponse(reply.Body)
	if err != nil {
		return AppResponse{}, err
	}
	for _, a := range response.Apps {
		if SameApp(a.ID, app.ID) {
			return a, nil
		}
	}
	return AppResponse{}, fmt.Errorf("cannot use the Omaha response: it does not mention the application %s", app.ID)
}
