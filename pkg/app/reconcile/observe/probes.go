package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/httpprobe"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/project"
	discovery "github.com/corebox-os/corebox/pkg/model/service"
)

// Ports connects to the container's own addresses, because the node's ports may lead to its predecessor.
func (o Observer) Ports(ctx context.Context, c *state.Container) ([]state.Listener, error) {
	found, err := o.Engine.ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
	if err != nil {
		return nil, err
	}
	return listeners(found.Container), nil
}

// Request sends an HTTP request for a route to the container's own address.
func (o Observer) Request(ctx context.Context, c *state.Container, r project.Route, patience time.Duration) (httpprobe.Response, error) {
	found, err := o.Engine.ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
	if err != nil {
		return httpprobe.Response{}, err
	}
	for _, e := range found.Container.NetworkSettings.Networks {
		if !e.IPAddress.IsValid() {
			continue
		}
		response := httpprobe.Check(ctx, netip.AddrPortFrom(e.IPAddress, r.Port), r, patience)
		if response.Result != httpprobe.Unreachable {
			return response, nil
		}
	}
	return httpprobe.Response{Result: httpprobe.Unreachable}, nil
}

// isIgnored reports whether a container's labels exempt a port from all checks.
func isIgnored(c container.InspectResponse, port uint16) bool {
	isExempt := func(scope string) bool {
		ignored, _ := strconv.ParseBool(c.Config.Labels[discovery.LabelPrefix+scope+"ignore"]) // false if it is absent
		return ignored
	}
	return isExempt("") || isExempt(fmt.Sprint(port, "."))
}

func listeners(c container.InspectResponse) (all []state.Listener) {
	for port, bindings := range c.NetworkSettings.Ports {
		if port.Proto() != network.TCP || isIgnored(c, port.Num()) {
			continue
		}
		accepts := slices.ContainsFunc(slices.Collect(maps.Values(c.NetworkSettings.Networks)), func(e *network.EndpointSettings) bool {
			return connects(e.IPAddress, port.Num()) || connects(e.GlobalIPv6Address, port.Num())
		})
		l := state.Listener{Port: port.Num(), Accepts: accepts}
		if len(bindings) > 0 {
			l.Published = bindings[0].HostPort
		}
		all = append(all, l)
	}
	return all
}

func connects(address netip.Addr, port uint16) bool {
	if !address.IsValid() {
		return false
	}
	conn, err := entrance.Dialer(time.Second).Dial("tcp", netip.AddrPortFrom(address, port).String())
	return err == nil && conn.Close() == nil
}

// Probe runs a container's health check as the engine would.
func (o Observer) Probe(ctx context.Context, c *state.Container) (passes bool, err error) {
	found, err := o.Engine.ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
	if err != nil {
		return false, err
	}
	check, shell := found.Container.Config.Healthcheck, found.Container.Config.Shell
	if check == nil || len(check.Test) < 2 {
		return true, nil
	}
	if len(shell) == 0 {
		shell = []string{"/bin/sh", "-c"}
	}
	words := check.Test[1:]
	if check.Test[0] == "CMD-SHELL" {
		words = slices.Concat(shell, words)
	}
	created, err := o.Engine.ExecCreate(ctx, c.ID, client.ExecCreateOptions{Cmd: words, AttachStdout: true, AttachStderr: true})
	if err != nil {
		return false, err
	}
	attached, err := o.Engine.ExecAttach(ctx, created.ID, client.ExecAttachOptions{})
	if err != nil {
		return false, err
	}
	defer attached.Close()
	limited, cancel := context.WithTimeout(ctx, cmp.Or(check.Timeout, 30*time.Second)) // Docker's default
	defer cancel()
	defer context.AfterFunc(limited, attached.Close)()
	_, _ = io.Copy(io.Discard, attached.Reader) // the exit code counts
	result, err := o.Engine.ExecInspect(ctx, created.ID, client.ExecInspectOptions{})
	return !result.Running && result.ExitCode == 0, err
}

// Output returns the last lines of a container, redacted, or "".
func (o Observer) Output(ctx context.Context, c *state.Container) string {
	return o.OutputSince(ctx, c, time.Time{})
}

// OutputSince is Output without the lines from before a time.
func (o Observer) OutputSince(ctx context.Context, c *state.Container, since time.Time) string {
	var period client.ContainerLogsOptions
	if !since.IsZero() {
		period.Since = since.Format(time.RFC3339Nano)
	}
	return o.output(ctx, c, 20, period)
}

// CheckOutput returns what a container's last health check has printed, redacted and marked, if it has failed.
func (o Observer) CheckOutput(c *state.Container) string {
	if c.Health == nil || len(c.Health.Log) == 0 {
		return ""
	}
	last := c.Health.Log[len(c.Health.Log)-1]
	output := strings.TrimSpace(last.Output)
	if last.ExitCode == 0 || output == "" {
		return ""
	}
	return "[its health check] " + Redact(o.Local, output) + "\n"
}

// startLag is how long a container may have run before the engine reports its start.
const startLag = 200 * time.Millisecond

// LastExit asks the engine's recent events, because a container forgets its exit code when it is restarted.
func (o Observer) LastExit(ctx context.Context, c *state.Container) state.Crash {
	return o.exit(ctx, c, func(exits []exit) int { return len(exits) - 1 })
}

// FirstExit also finds a crash that another one has followed before anybody looked.
func (o Observer) FirstExit(ctx context.Context, c *state.Container, since time.Time) state.Crash {
	return o.exit(ctx, c, func(exits []exit) int {
		return slices.IndexFunc(exits, func(e exit) bool { return !e.wasKilled && !e.at.Before(since) })
	})
}

type exit struct {
	code      string
	at        time.Time
	wasKilled bool
}

// exit describes the exit whose index choose returns. For -1 it has only the container's last lines.
func (o Observer) exit(ctx context.Context, c *state.Container, choose func([]exit) int) (crash state.Crash) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	until := time.Now()
	began, exits, isComplete := o.exits(ctx, c, until)
	crash.Began = began
	if at := choose(exits); at >= 0 {
		crash.Ended, until = exits[at].at, exits[at].at
		if isComplete { // otherwise a later exit may be missing
			crash.ExitCode = exits[at].code
		}
	}
	crash.Output = o.output(ctx, c, 200, client.ContainerLogsOptions{Until: until.Format(time.RFC3339Nano)}) // the tail includes the next run
	return crash
}

// exits returns a container's first start and its exits, as far as the engine remembers them.
func (o Observer) exits(ctx context.Context, c *state.Container, until time.Time) (began time.Time, all []exit, isComplete bool) {
	filters := client.Filters{}.Add("container", c.ID).Add("event", "start", "kill", "die")
	past := o.Engine.Events(ctx, client.EventsListOptions{Since: "1", Until: until.Format(time.RFC3339Nano), Filters: filters})
	var previous events.Action
	for {
		select {
		case event := <-past.Messages:
			at := time.Unix(0, event.TimeNano)
			if event.Action == events.ActionDie {
				all = append(all, exit{event.Actor.Attributes["exitCode"], at, previous == events.ActionKill})
			}
			if event.Action == events.ActionStart && began.IsZero() {
				began = at.Add(-startLag)
			}
			previous = event.Action
		case err := <-past.Err:
			return began, all, errors.Is(err, io.EOF) // which is the end of the list
		}
	}
}

// output returns the last lines of the period that some options have.
func (o Observer) output(ctx context.Context, c *state.Container, lines int, options client.ContainerLogsOptions) string {
	const probes = 1000 // the lines that a trial's probes may have caused
	options.ShowStdout, options.ShowStderr, options.Tail = true, true, strconv.Itoa(lines+probes)
	found, err := o.Engine.ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
	if err != nil {
		return ""
	}
	stream, err := o.Engine.ContainerLogs(ctx, c.ID, options)
	if err != nil {
		return ""
	}
	defer func() { _ = stream.Close() }() // it was only read
	var output strings.Builder
	if limited := io.LimitReader(stream, 16<<20); found.Container.Config.Tty {
		_, _ = io.Copy(&output, limited) // a part is better than nothing
	} else {
		_, _ = stdcopy.StdCopy(&output, &output, limited) // a part is better than nothing
	}
	excerpt := httpprobe.Excerpt[string]{Limit: lines, Text: func(line string) string { return line }}
	for line := range strings.Lines(output.String()) {
		excerpt.Add(line)
	}
	const longest = 8 << 10
	text := Redact(o.Local, strings.Join(excerpt.Lines(), ""))
	return strings.ToValidUTF8(text[max(0, len(text)-longest):], "?")
}

// Redact is for a text that may have a container's output. That can have the cluster's secrets,
// and parts or other spellings of a value.
func Redact(l projectdir.Local, text string) string {
	if text == "" { // which is not worth reading all definitions
		return ""
	}
	return Redactor(l)(text)
}

// Redactor returns Redact for many texts, with the values that the node has now.
func Redactor(l projectdir.Local) func(string) string {
	secrets, hidden := local.Root(l.Root).SecretRedactor(), l.Hidden()
	return func(text string) string { return project.Redact(secrets.Replace(text), hidden) }
}
