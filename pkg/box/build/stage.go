package build

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/moby/buildkit/frontend/dockerfile/shell"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/spec"
)

// A stage is what lies between two FROMs.
type stage struct {
	*job
	name   string
	image  *image.Image // as it is after the last instruction
	config *v1.ConfigFile
	args   []string // values of its ARGs
	ownCmd bool     // there was a CMD, which an ENTRYPOINT then leaves
	fresh  bool     // an instruction was not in the cache, so none behind it is

	startInterval time.Duration // of the health check: see encodeConfig
}

func (j *job) stage(from instructions.Stage) (*image.Image, error) {
	j.begin(from.SourceCode)
	base, _, err := j.lex.ProcessWord(from.BaseName, shell.EnvsFromSlice(j.meta))
	if err != nil {
		return nil, err
	}
	if err := j.checkPlatform(from.Platform); err != nil {
		return nil, errdefs.ErrInvalidArgument.WithMessage(err.Error())
	}
	s := &stage{job: j, name: from.Name}
	if base == "scratch" {
		platform := image.Platform()
		s.config = &v1.ConfigFile{OS: platform.OS, Architecture: platform.Architecture, RootFS: v1.RootFS{Type: "layers"}}
		fmt.Fprintln(j.out, " ---> ")
	} else {
		if s.image, err = j.base(base); err != nil {
			return nil, err
		}
		s.config = s.image.Config.DeepCopy()
		if s.startInterval, err = startInterval(j.Engine.Images, s.image); err != nil {
			return nil, err
		}
		fmt.Fprintf(j.out, " ---> %s\n", s.image.ID.Hex[:12])
	}
	s.config.Config.Env = spec.MergeEnv([]string{spec.DefaultPath}, s.config.Config.Env)
	if err := s.triggers(); err != nil {
		return nil, err
	}
	for _, command := range from.Commands {
		j.begin(fmt.Sprint(command))
		if err := s.do(command); err != nil {
			return nil, err
		}
	}
	if s.image == nil {
		return nil, errdefs.ErrInvalidArgument.WithMessage("No image was generated. Is your Dockerfile empty?")
	}
	j.stages = append(j.stages, s)
	return s.image, nil
}

// checkPlatform refuses a FROM --platform that is not the host's.
func (j *job) checkPlatform(option string) error {
	if option == "" {
		return nil
	}
	text, _, err := j.lex.ProcessWord(option, shell.EnvsFromSlice(j.meta))
	if err != nil {
		return err
	}
	p, err := v1.ParsePlatform(text)
	switch {
	case text == "":
		return fmt.Errorf("failed to parse platform %s: it is empty; a predefined platform argument requires BuildKit", option)
	case err != nil:
		return fmt.Errorf("failed to parse platform %s: %w", text, err)
	case !image.Fits(*p) && text != "linux":
		return fmt.Errorf("cannot build a stage for %s: a platform other than %s requires BuildKit", text, image.Platform())
	}
	return nil
}

// triggers runs what the base image has put off with ONBUILD.
func (s *stage) triggers() error {
	later := s.config.Config.OnBuild
	s.config.Config.OnBuild = nil
	if len(later) > 0 {
		fmt.Fprintf(s.out, "# Executing %d build triggers\n", len(later))
	}
	for _, line := range later {
		parsed, err := parser.Parse(strings.NewReader(line))
		if err != nil {
			return err
		}
		command, err := instructions.ParseCommand(parsed.AST.Children[0])
		if err != nil {
			return err
		}
		if err := s.do(command); err != nil {
			return err
		}
	}
	return nil
}

// expand replaces $NAME by what ENV and ARG have set.
func (s *stage) expand(word string) (string, error) {
	expanded, _, err := s.lex.ProcessWord(word, shell.EnvsFromSlice(s.environment()))
	return expanded, err
}

func (s *stage) expandAll(command instructions.Command) (err error) {
	if c, ok := command.(instructions.SupportsSingleWordExpansionRaw); ok { // heredocs, whose quotes stay
		lex := shell.NewLex('\\')
		lex.SkipProcessQuotes = true
		err := c.ExpandRaw(func(text string) (string, error) {
			expanded, _, err := lex.ProcessWord(text, shell.EnvsFromSlice(s.environment()))
			return expanded, err
		})
		if err != nil {
			return err
		}
	}
	switch c := command.(type) {
	case instructions.SupportsSingleWordExpansion:
		return c.Expand(s.expand)
	case *instructions.ExposeCommand:
		c.Ports, err = s.lex.ProcessWords(strings.Join(c.Ports, " "), shell.EnvsFromSlice(s.environment()))
	}
	return err
}

// environment is what expand and RUN see: ENV wins over ARG.
func (s *stage) environment() []string {
	all := slices.Clone(s.config.Config.Env)
	for _, arg := range s.args {
		key, _, _ := strings.Cut(arg, "=")
		if !slices.ContainsFunc(all, func(e string) bool { return strings.HasPrefix(e, key+"=") }) {
			all = append(all, arg)
		}
	}
	return all
}

// do runs one instruction.
func (s *stage) do(command instructions.Command) error {
	if err := s.expandAll(command); err != nil {
		return errdefs.ErrInvalidArgument.WithMessage(err.Error())
	}
	switch c := command.(type) {
	case *instructions.RunCommand:
		return s.run(c)
	case *instructions.CopyCommand:
		return s.copy(c.SourcesAndDest, copying{from: c.From, chown: c.Chown, chmod: c.Chmod, exclude: c.ExcludePatterns, parents: c.Parents, text: fmt.Sprint(c)})
	case *instructions.AddCommand:
		if c.Unpack != nil || c.KeepGitDir != nil {
			return errdefs.ErrInvalidArgument.WithMessage("ADD with --unpack or --keep-git-dir requires BuildKit")
		}
		return s.copy(c.SourcesAndDest, copying{chown: c.Chown, chmod: c.Chmod, exclude: c.ExcludePatterns, add: true, checksum: c.Checksum, text: fmt.Sprint(c)})
	case *instructions.ArgCommand:
		for _, arg := range c.Args {
			value := s.argument(arg, s.environment())
			if value == nil { // one before the first FROM counts where it is named again
				value = slices.DeleteFunc(slices.Clone(s.meta), func(m string) bool { return !strings.HasPrefix(m, arg.Key+"=") })
			}
			s.args = spec.MergeEnv(s.args, value)
		}
	case *instructions.WorkdirCommand:
		return s.workdir(c)
	case *instructions.MaintainerCommand:
		s.config.Author = c.Maintainer
	default:
		if check, ok := command.(*instructions.HealthCheckCommand); ok {
			s.startInterval = check.Health.StartInterval
		}
		if err := change(&s.config.Config, command, &s.ownCmd); err != nil {
			return err
		}
	}
	return s.commit(fmt.Sprint(command), nil)
}

func (s *stage) workdir(c *instructions.WorkdirCommand) error {
	s.config.Config.WorkingDir = resolve(s.config.Config.WorkingDir, c.Path)
	return s.copy(instructions.SourcesAndDest{DestPath: s.config.Config.WorkingDir + "/"}, copying{text: fmt.Sprint(c)})
}

// commit makes an image of the configuration as it is now, with one more layer if there is
// one.
func (s *stage) commit(text string, layer *v1.Descriptor) error {
	var layers []v1.Descriptor
	parent := ""
	if s.image != nil {
		var err error
		if layers, err = s.Engine.Images.Layers(s.image); err != nil {
			return err
		}
		parent = s.image.ID.String()
	}
	s.config.Created = v1.Time{Time: time.Now().UTC()}
	s.config.History = append(slices.Clone(s.config.History), v1.History{Created: s.config.Created, CreatedBy: text, EmptyLayer: layer == nil})
	if layer != nil {
		layers = append(slices.Clone(layers), *layer)
		s.config.RootFS.DiffIDs = append(slices.Clone(s.config.RootFS.DiffIDs), layer.Digest)
	}
	key := ""
	if layer == nil {
		run, err := json.Marshal(s.config.Config)
		if err != nil {
			return err
		}
		if key = cacheKey(parent, text, string(run)); s.cached(key) {
			return nil
		}
	}
	config, err := encodeConfig(s.config, s.startInterval)
	if err != nil {
		return err
	}
	made, err := s.Engine.Images.ComposeRaw(s.ctx, config, layers, parent)
	if err != nil {
		return err
	}
	s.image, s.config = made, made.Config.DeepCopy()
	fmt.Fprintf(s.out, " ---> %s\n", made.ID.Hex[:12])
	return s.remember(key)
}
