package gate

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
)

const dockerSocket = "/run/docker.sock"

var errNotFound = errors.New("not found")

// An engineClient speaks the Docker API on the socket that it names.
type engineClient string

type (
	engineInfo  struct{ Warnings []string }
	execCreated struct{ ID string }
	execState   struct {
		Running  bool
		ExitCode *int
	}
	noContent struct{}
	// engineEvents come one after the other, and not as an array.
	engineEvents []events.Message
)

func (e engineClient) state(ctx context.Context) (engineState, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	list, err := call[[]container.Summary](ctx, e, "/containers/json?all=1", nil)
	if err != nil {
		return engineState{}, err
	}
	info, err := call[engineInfo](ctx, e, "/info", nil)
	if err != nil {
		return engineState{}, err
	}
	state := engineState{warnings: info.Warnings, stopped: e.stopped(ctx)}
	for _, summary := range list {
		c, err := call[container.InspectResponse](ctx, e, "/containers/"+summary.ID+"/json", nil)
		if errors.Is(err, errNotFound) { // removed since
			continue
		}
		if err != nil {
			return engineState{}, err
		}
		if c.State != nil && c.HostConfig != nil {
			state.containers = append(state.containers, describe(c))
		}
	}
	return state, nil
}

// stopped returns engineState.stopped. The engine tells that only in its events, and without them no stop is an excuse.
func (e engineClient) stopped(ctx context.Context) (names []string) {
	now := time.Now().UTC()
	period := url.Values{"since": {now.Add(-uptime()).Format(time.RFC3339Nano)}, "until": {now.Format(time.RFC3339Nano)}}
	history, _ := call[engineEvents](ctx, e, "/events?"+period.Encode(), nil)
	for _, event := range history {
		name := event.Actor.Attributes["name"]
		switch {
		case event.Type != events.ContainerEventType:
		case event.Action == events.ActionStart:
			names = slices.DeleteFunc(names, func(other string) bool { return other == name })
		case event.Action == events.ActionStop, event.Action == events.ActionKill, event.Action == events.ActionDestroy:
			names = append(names, name)
		}
	}
	return names
}

func describe(c container.InspectResponse) containerState {
	started, _ := time.Parse(time.RFC3339Nano, c.State.StartedAt) // zero if it never ran
	state := containerState{
		id: c.ID, name: strings.TrimPrefix(c.Name, "/"), policy: c.HostConfig.RestartPolicy,
		status: c.State.Status, restarts: c.RestartCount,
		exit: strings.TrimSpace(fmt.Sprintf("exit code %d %s", c.State.ExitCode, c.State.Error)),
		age:  time.Since(started).Abs(), // NTP may have set the clock back
	}
	if c.State.Health != nil {
		state.health = c.State.Health.Status
	}
	if c.NetworkSettings != nil {
		for _, endpoint := range c.NetworkSettings.Networks {
			if endpoint != nil && endpoint.IPAddress.IsValid() {
				state.addresses = append(state.addresses, endpoint.IPAddress)
			}
		}
	}
	if c.Config != nil {
		state.labels = c.Config.Labels
	}
	if c.Config != nil && c.Config.Healthcheck != nil {
		state.healthTest = healthCommand(c.Config.Healthcheck.Test, c.Config.Shell)
		state.startPeriod = c.Config.Healthcheck.StartPeriod
	}
	return state
}

func healthCommand(test, shell []string) []string {
	if len(test) < 2 {
		return nil
	}
	form, command := test[0], test[1:]
	if form != "CMD-SHELL" {
		return command
	}
	if len(shell) == 0 {
		shell = []string{"/bin/sh", "-c"}
	}
	return append(slices.Clone(shell), strings.Join(command, " "))
}

// runHealthTest runs a container's health check in it once, as `docker exec` would.
func (e engineClient) runHealthTest(ctx context.Context, c containerState) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	request, err := json.Marshal(container.ExecCreateRequest{Cmd: c.healthTest})
	if err != nil {
		return err
	}
	created, err := call[execCreated](ctx, e, "/containers/"+c.id+"/exec", request)
	if err != nil {
		return err
	}
	if _, err := call[noContent](ctx, e, "/exec/"+created.ID+"/start", []byte(`{"Detach":true}`)); err != nil {
		return err
	}
	for {
		state, err := call[execState](ctx, e, "/exec/"+created.ID+"/json", nil)
		switch {
		case err != nil:
			return err
		case state.Running, state.ExitCode == nil:
		case *state.ExitCode != 0:
			return fmt.Errorf("exit code %d", *state.ExitCode)
		default:
			return nil
		}
		if sleep(ctx, 250*time.Millisecond) != nil {
			return fmt.Errorf("it has not finished after %v", probeTimeout)
		}
	}
}

type engineResponse interface {
	[]container.Summary | container.InspectResponse | engineInfo | execCreated | execState | noContent | engineEvents
}

// call is a GET, or with a body a POST.
func call[T engineResponse](ctx context.Context, e engineClient, path string, body []byte) (value T, err error) {
	method := http.MethodGet
	if body != nil {
		method = http.MethodPost
	}
	request, err := http.NewRequestWithContext(ctx, method, "http://boxd"+path, bytes.NewReader(body))
	if err != nil {
		return value, err
	}
	request.Header.Set("Content-Type", "application/json")
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", string(e))
	}}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return value, err
	}
	defer func() { _ = response.Body.Close() }()
	switch {
	case response.StatusCode == http.StatusNotFound:
		return value, errNotFound
	case response.StatusCode >= http.StatusMultipleChoices:
		return value, fmt.Errorf("%s %s: %s", method, path, response.Status)
	}
	decoder := json.NewDecoder(response.Body)
	switch into := any(&value).(type) {
	case *noContent:
	case *engineEvents:
		for err == nil && decoder.More() {
			var event events.Message
			err = decoder.Decode(&event)
			*into = append(*into, event)
		}
	default:
		err = decoder.Decode(into)
	}
	return value, err
}
