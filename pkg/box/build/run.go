package build

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/spec"
)

func (s *stage) run(c *instructions.RunCommand) error {
	if len(c.FlagsUsed) > 0 {
		return errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf("the --%s option requires BuildKit. Refer to https://docs.docker.com/go/buildkit/ to learn how to build images with BuildKit enabled", c.FlagsUsed[0]))
	}
	if s.image == nil {
		return errdefs.ErrInvalidArgument.WithMessage("cannot RUN in an empty image")
	}
	args := line(&s.config.Config, withHeredocs(c.ShellDependantCmdLine))
	parent := s.image.ID.String()
	key := cacheKey(parent, "RUN", strings.Join(args, "\x00"), strings.Join(s.environment(), "\x00"))
	if s.cached(key) {
		return nil
	}
	run := s.config.Config
	box, err := s.container(&container.Config{
		Image: parent, Cmd: args, Entrypoint: []string{""}, Env: spec.MergeEnv(s.proxies(), s.environment()), User: run.User, WorkingDir: run.WorkingDir, Healthcheck: &container.HealthConfig{Test: []string{"NONE"}},
	})
	if err != nil {
		return err
	}
	defer func() {
		if r := box.Record(); !s.Keep || r.Running() { // its client has gone
			s.Engine.Remove(box, engine.Removal{Force: true, Volumes: true})
		}
	}()
	id := box.Record().ID[:12]
	fmt.Fprintf(s.out, " ---> Running in %s\n", id)
	expected, shown := s.Engine.Expect(box), make(chan struct{})
	go func() {
		defer close(shown)
		s.show(expected)
	}()
	if err := s.Engine.Start(box); err != nil {
		return err
	}
	code, err := s.Engine.Wait(s.ctx, box, container.WaitConditionNotRunning)
	if err != nil {
		return err
	}
	<-shown
	if code != 0 {
		return &CommandError{strings.Join(args, " "), code}
	}
	if err := s.keep(box, strings.Join(args, " ")); err != nil {
		return err
	}
	return s.remember(key)
}

// proxies returns the arguments that need no ARG, and do not count for the cache.
func (s *stage) proxies() (env []string) {
	for name, value := range s.Args {
		if value != nil && isProxy(name) {
			env = append(env, name+"="+*value)
		}
	}
	return env
}

func isProxy(arg string) bool {
	return slices.Contains([]string{"http_proxy", "https_proxy", "ftp_proxy", "no_proxy", "all_proxy"}, strings.ToLower(arg))
}

// A CommandError is how a RUN went wrong.
type CommandError struct {
	Command string
	Code    int // exit code
}

func (e *CommandError) Error() string {
	return fmt.Sprintf("The command '%s' returned a non-zero code: %d", e.Command, e.Code)
}

// withHeredocs puts the texts behind a command's << back where a shell expects them. A
// command that is nothing but one text is that text, for the program that its #! names.
func withHeredocs(c instructions.ShellDependantCmdLine) instructions.ShellDependantCmdLine {
	if len(c.Files) == 0 || len(c.CmdLine) != 1 {
		return c
	}
	if text := c.CmdLine[0]; len(c.Files) == 1 && strings.HasPrefix(text, "<<") && !strings.Contains(text, " ") {
		first, _, _ := strings.Cut(c.Files[0].Data, "\n")
		interpreter, named := strings.CutPrefix(first, "#!")
		if !named {
			c.CmdLine = []string{c.Files[0].Data}
			return c
		}
		c.CmdLine = []string{interpreter + " /dev/fd/3 3<<'" + c.Files[0].Name + "'"}
	}
	all := c.CmdLine[0]
	for _, file := range c.Files {
		all += "\n" + file.Data + file.Name
	}
	c.CmdLine = []string{all}
	return c
}

func (s *stage) container(c *container.Config) (*engine.Container, error) {
	host := s.Host
	users, err := s.Engine.Users(&host)
	if err != nil {
		return nil, err
	}
	more := engine.More{Fleeting: true, Users: users, NoMetadata: s.Engine.WritesRules() && !host.NetworkMode.IsHost()}
	return s.Engine.CreateMore("", container.CreateRequest{Config: c, HostConfig: &host}, more)
}

// show passes on what a container prints.
func (s *stage) show(expected func(context.Context) (*engine.Streams, error)) {
	streams, err := expected(s.ctx)
	if err != nil {
		return // the start has failed and says why
	}
	defer streams.Close()
	buffer := make([]byte, 64<<10)
	for {
		_, content, err := streams.Next(buffer)
		if err != nil {
			return
		}
		s.out.Write(content)
	}
}

// keep makes a layer of what a container has changed.
func (s *stage) keep(box *engine.Container, text string) error {
	digest, size, err := s.Engine.Commit(s.ctx, box, false)
	if err != nil {
		return err
	}
	return s.commit(text, &v1.Descriptor{MediaType: types.OCIUncompressedLayer, Digest: digest, Size: size})
}
