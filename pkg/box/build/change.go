package build

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/moby/buildkit/frontend/dockerfile/shell"
	"github.com/moby/moby/api/types/network"
)

// Change applies instructions of a Dockerfile that say how an image is run, such as CMD and
// ENV, each a line.
func Change(run v1.Config, lines []string) (v1.Config, error) {
	ownCmd := false
	for _, line := range lines {
		parsed, err := parser.Parse(strings.NewReader(line))
		if err != nil {
			return run, errdefs.ErrInvalidArgument.WithMessage(err.Error())
		}
		for _, node := range parsed.AST.Children {
			command, err := instructions.ParseCommand(node)
			if err != nil {
				return run, errdefs.ErrInvalidArgument.WithMessage(err.Error())
			}
			if err := expandChange(command, run.Env); err != nil {
				return run, errdefs.ErrInvalidArgument.WithMessage(err.Error())
			}
			if w, ok := command.(*instructions.WorkdirCommand); ok {
				run.WorkingDir = resolve(run.WorkingDir, w.Path)
				continue
			}
			if err := change(&run, command, &ownCmd); err != nil {
				return run, err
			}
		}
	}
	return run, nil
}

// expandChange replaces variables and removes quotes, as a build does.
func expandChange(command instructions.Command, env []string) (err error) {
	lex, variables := shell.NewLex('\\'), shell.EnvsFromSlice(env)
	switch c := command.(type) {
	case *instructions.ExposeCommand:
		c.Ports, err = lex.ProcessWords(strings.Join(c.Ports, " "), variables)
	case instructions.SupportsSingleWordExpansion:
		err = c.Expand(func(word string) (string, error) {
			expanded, _, err := lex.ProcessWord(word, variables)
			return expanded, err
		})
	}
	return err
}

// change applies one instruction. ownCmd says that a CMD came before it, and not with the base image.
func change(run *v1.Config, command instructions.Command, ownCmd *bool) error {
	switch c := command.(type) {
	case *instructions.EnvCommand:
		for _, e := range c.Env {
			run.Env = append(slices.DeleteFunc(slices.Clone(run.Env), func(old string) bool { return strings.HasPrefix(old, e.Key+"=") }), e.Key+"="+e.Value)
		}
	case *instructions.LabelCommand:
		labels := map[string]string{}
		for _, l := range c.Labels {
			labels[l.Key] = l.Value
		}
		run.Labels = with(run.Labels, labels)
	case *instructions.UserCommand:
		run.User = c.User
	case *instructions.CmdCommand:
		run.Cmd, *ownCmd = line(run, c.ShellDependantCmdLine), true
	case *instructions.EntrypointCommand:
		if run.Entrypoint = line(run, c.ShellDependantCmdLine); !*ownCmd {
			run.Cmd = nil
		}
	case *instructions.ShellCommand:
		run.Shell = c.Shell
	case *instructions.StopSignalCommand:
		run.StopSignal = c.Signal
	case *instructions.OnbuildCommand:
		run.OnBuild = append(slices.Clone(run.OnBuild), c.Expression)
	case *instructions.ExposeCommand:
		exposed := map[string]struct{}{}
		for _, text := range strings.Fields(strings.Join(c.Ports, " ")) {
			ports, err := network.ParsePortRange(text[strings.LastIndex(text, ":")+1:]) // a port of the machine does not count
			if err != nil {
				return errdefs.ErrInvalidArgument.WithMessage("invalid containerPort: " + text)
			}
			for port := range ports.All() {
				exposed[port.String()] = struct{}{}
			}
		}
		run.ExposedPorts = with(run.ExposedPorts, exposed)
	case *instructions.VolumeCommand:
		for _, v := range c.Volumes {
			run.Volumes = with(run.Volumes, map[string]struct{}{v: {}})
		}
	case *instructions.HealthCheckCommand:
		h := c.Health
		run.Healthcheck = &v1.HealthConfig{Test: h.Test, Interval: h.Interval, Timeout: h.Timeout, StartPeriod: h.StartPeriod, Retries: h.Retries}
	default:
		return errdefs.ErrInvalidArgument.WithMessage(command.Name() + " is not a valid change command")
	}
	return nil
}

func with[V any](to, more map[string]V) map[string]V {
	all := map[string]V{}
	maps.Copy(all, to)
	maps.Copy(all, more)
	return all
}

// line returns the program and arguments of an instruction: as they stand, or for the shell.
func line(run *v1.Config, c instructions.ShellDependantCmdLine) []string {
	if !c.PrependShell {
		return c.CmdLine
	}
	shell := []string{"/bin/sh", "-c"}
	if len(run.Shell) > 0 {
		shell = slices.Clone(run.Shell)
	}
	return append(shell, strings.Join(c.CmdLine, " "))
}

// resolve returns the clean absolute path that a name means in a working directory.
func resolve(workingDir, name string) string {
	if path.IsAbs(name) {
		return path.Clean(name)
	}
	return path.Join("/", workingDir, name)
}
