package box

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/containerd/errdefs"
	docker "github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/completion"
	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/quadlet"
)

// An engine that does not answer is asked again, and again, for as long as it takes to replace
// it.
const (
	again    = 500 * time.Millisecond
	patience = 30 * time.Second
)

// followCommand is the process that a service of systemd has for a container.
func followCommand(c command.Cli) *cobra.Command {
	var healthy bool
	cmd := &cobra.Command{
		Use: "follow CONTAINER", Short: "Stream a container's output across daemon restarts, and exit with its exit code",
		Args: docker.ExactArgs(1), ValidArgsFunction: completion.ContainerNames(c, false),
		RunE: func(cmd *cobra.Command, args []string) error {
			if healthy {
				return awaitHealth(cmd.Context(), c, args[0])
			}
			return follow(cmd.Context(), c, args[0])
		},
	}
	cmd.Flags().BoolVar(&healthy, "until-healthy", false, "Print nothing, and exit when the container is healthy")
	return cmd
}

func awaitHealth(ctx context.Context, c command.Cli, name string) error {
	for ; ; time.Sleep(again) {
		now, err := c.Client().ContainerInspect(ctx, name, client.ContainerInspectOptions{})
		if err != nil {
			return err
		}
		switch s, check := now.Container.State, now.Container.Config.Healthcheck; {
		case !s.Running || s.Restarting:
			return fmt.Errorf("cannot wait for the health of %s: it exited with code %d", name, s.ExitCode)
		case check == nil || len(check.Test) < 2:
			return fmt.Errorf("cannot wait for the health of %s: it has no health check; set HealthCmd= or --health-cmd", name)
		case s.Health != nil && s.Health.Status == container.Healthy:
			return nil
		}
	}
}

func follow(ctx context.Context, c command.Cli, name string) error {
	var first client.ContainerInspectResult
	for deadline := time.Now().Add(patience); ; time.Sleep(again) {
		var err error
		if first, err = c.Client().ContainerInspect(ctx, name, client.ContainerInspectOptions{}); err == nil {
			break
		}
		if !client.IsErrConnectionFailed(err) || time.Now().After(deadline) {
			return err
		}
	}
	id, since := first.Container.ID, first.Container.State.StartedAt
	out, problems := &stamped{to: c.Out(), last: since}, &stamped{to: c.Err(), last: since}
	for ctx.Err() == nil {
		logs, err := c.Client().ContainerLogs(ctx, id, client.ContainerLogsOptions{ShowStdout: true, ShowStderr: true, Follow: true, Timestamps: true, Since: max(out.last, problems.last)})
		if err == nil {
			if first.Container.Config.Tty {
				_, err = io.Copy(out, logs)
			} else {
				_, err = stdcopy.StdCopy(out, problems, logs)
			}
			logs.Close()
		}
		if err != nil { // there is no log, or no engine
			wait := c.Client().ContainerWait(ctx, id, client.ContainerWaitOptions{Condition: container.WaitConditionNotRunning})
			select {
			case <-wait.Result:
			case <-wait.Error:
			}
		}
		now, err := c.Client().ContainerInspect(ctx, id, client.ContainerInspectOptions{})
		switch {
		case errdefs.IsNotFound(err):
			return err
		case err == nil && !now.Container.State.Running && !now.Container.State.Restarting:
			if code := now.Container.State.ExitCode; code != 0 {
				return docker.StatusError{StatusCode: code}
			}
			return nil
		}
		clock.Sleep(ctx, again)
	}
	return nil
}

// A stamped writer takes lines with the time in front, which it keeps to itself.
type stamped struct {
	to   io.Writer
	last string // a nanosecond behind the last line
	part []byte
}

func (s *stamped) Write(p []byte) (int, error) {
	s.part = append(s.part, p...)
	for {
		line, rest, whole := bytes.Cut(s.part, []byte("\n"))
		if !whole {
			return len(p), nil
		}
		stamp, text, _ := bytes.Cut(line, []byte(" "))
		if at, err := time.Parse(time.RFC3339Nano, string(stamp)); err == nil {
			s.last = at.Add(1).Format(time.RFC3339Nano)
		}
		if _, err := fmt.Fprintf(s.to, "%s\n", text); err != nil {
			return 0, err
		}
		s.part = rest
	}
}

func unitCommand(c command.Cli) *cobra.Command {
	return &cobra.Command{
		Use: "unit CONTAINER", Short: "Print a systemd unit for an existing container",
		Args: docker.ExactArgs(1), ValidArgsFunction: completion.ContainerNames(c, true),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := c.Client().ContainerInspect(cmd.Context(), args[0], client.ContainerInspectOptions{})
			if err != nil {
				return err
			}
			if r.Container.HostConfig.AutoRemove {
				return errors.New("cannot generate a unit for a container with --rm: write a .container file in /etc/containers/systemd")
			}
			stopSeconds := cmp.Or(r.Container.Config.StopTimeout, new(0))
			_, err = io.WriteString(c.Out(), quadlet.Existing(r.Container.Name[1:], r.Container.Config.Image, string(r.Container.HostConfig.RestartPolicy.Name), *stopSeconds))
			return err
		},
	}
}
