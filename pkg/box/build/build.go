// Package build makes images from Dockerfiles, one instruction after another: each gives an
// image, and one that was made before is taken again. Commands run in containers of package
// engine. It is the builder behind Docker's classic build endpoint.
package build

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/moby/buildkit/frontend/dockerfile/shell"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/room"
)

// Options are what can be said beside the Dockerfile.
type Options struct {
	Dockerfile string             // path in the context; "" is Dockerfile
	Args       map[string]*string // values for ARG; nil takes the one of the Dockerfile
	Labels     map[string]string
	Target     string // stage to end with; "" is the last one
	NoCache    bool
	Keep       bool // the containers of RUN
	Pull       bool // look for newer base images
	Host       container.HostConfig
	Names      []name.Reference
	CacheFrom  []string // only for BuildKit

	Warnings string             // printed first
	Built    func(*image.Image) // hears of the result before the last lines; may be nil
}

// A Builder makes images.
type Builder struct {
	Engine *engine.Engine
	// Fetch gets a base image that is not there, or a newer one.
	Fetch func(context.Context, name.Reference) (*image.Image, error)
	Dir   string // for contexts, while they are used
}

// job is one build.
type job struct {
	Builder
	Options
	ctx     context.Context
	out     io.Writer
	context string // folder with the files that were sent
	lex     *shell.Lex
	meta    []string // values of the ARGs before the first FROM
	stages  []*stage
	step    int
	steps   int
	named   []string // by an ARG
}

const contextPrefix = "context-"

// Tidy removes what builds that were cut short have left in a Builder's Dir. None may be running.
func Tidy(dir string) error {
	left, err := filepath.Glob(filepath.Join(dir, contextPrefix+"*"))
	for _, context := range left {
		err = errors.Join(err, os.RemoveAll(context))
	}
	return err
}

// Run builds an image from an archive with a Dockerfile and the files that it names, and
// tells on out how it goes: not BEFORE it has read all files, which may be the request that out answers.
func (b Builder) Run(ctx context.Context, o Options, files io.Reader, out io.Writer) (made *image.Image, err error) {
	if err := os.MkdirAll(b.Dir, 0o700); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(b.Dir, contextPrefix)
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if err := unpackContext(dir, files); err != nil {
		return nil, errdefs.ErrInvalidArgument.WithMessage("cannot read the build context: " + err.Error())
	}
	io.Copy(io.Discard, files)                   // a server notices that its client has gone only behind the end of the request
	ctx, release := b.Engine.Images.Holding(ctx) // each step is a dangling image until the next is built on it
	defer release()
	j := &job{Builder: b, Options: o, ctx: ctx, out: out, context: dir}
	stages, err := j.parse()
	if err != nil {
		return nil, errdefs.ErrInvalidArgument.WithMessage(err.Error())
	}
	if o.Warnings != "" {
		fmt.Fprint(out, o.Warnings)
	}
	defer b.Engine.Images.Attempt()(&err) // keeps what is made on the way
	for _, s := range stages {
		if made, err = j.stage(s); err != nil {
			return nil, err
		}
	}
	j.warnUnused()
	if o.Built != nil {
		o.Built(made)
	}
	fmt.Fprintf(out, "Successfully built %s\n", made.ID.Hex[:12])
	for _, n := range o.Names {
		if err := b.Engine.Images.Tag(made.ID, n); err != nil {
			return nil, err
		}
		fmt.Fprintf(out, "Successfully tagged %s\n", image.Familiar(n))
	}
	return made, nil
}

// unpackContext stops before the disk is full.
func unpackContext(dir string, files io.Reader) error {
	plain, _, err := archive.Open(files)
	if err != nil {
		return err
	}
	if err = archive.Unpack(dir, room.Guard(dir, plain)); err == nil {
		_, err = io.Copy(io.Discard, plain) // the checksum comes last
	}
	return errors.Join(err, plain.Close())
}

// parse reads the Dockerfile and returns the stages that the target needs.
func (j *job) parse() ([]instructions.Stage, error) {
	path := cmp.Or(j.Dockerfile, "Dockerfile")
	root, err := os.OpenRoot(j.context)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	file, err := root.Open(filepath.Clean(strings.TrimPrefix(path, "/")))
	if err != nil {
		return nil, fmt.Errorf("Cannot locate specified Dockerfile: %s", path)
	}
	defer file.Close()
	parsed, err := parser.Parse(file)
	if err != nil {
		return nil, err
	}
	stages, arguments, err := instructions.Parse(parsed.AST, nil)
	if err != nil {
		return nil, err
	}
	if len(stages) == 0 {
		return nil, errors.New("the Dockerfile has no FROM")
	}
	if err := dropIgnored(root, filepath.Clean(strings.TrimPrefix(path, "/")), ignoreFile); err != nil {
		return nil, err
	}
	j.lex = shell.NewLex(parsed.EscapeToken)
	for _, a := range arguments {
		for _, arg := range a.Args {
			j.meta = append(j.meta, j.argument(arg, j.meta)...)
		}
	}
	if j.Target != "" {
		last := slices.IndexFunc(stages, func(s instructions.Stage) bool { return strings.EqualFold(s.Name, j.Target) })
		if last < 0 {
			return nil, fmt.Errorf("target stage %q could not be found", j.Target)
		}
		stages = stages[:last+1]
	}
	for _, key := range slices.Sorted(maps.Keys(j.Labels)) {
		stages[len(stages)-1].AddCommand(instructions.NewLabelCommand(key, j.Labels[key], true))
	}
	for _, s := range stages {
		j.steps += len(s.Commands) + 1
	}
	return stages, nil
}

const ignoreFile = ".dockerignore"

// dropIgnored removes files from the context that it has only because the builder needs them. The client
// has left out the others.
func dropIgnored(context *os.Root, files ...string) error {
	if info, err := context.Stat(ignoreFile); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	text, err := context.ReadFile(ignoreFile)
	if err != nil {
		return err
	}
	patterns, err := ignorefile.ReadAll(bytes.NewReader(text))
	for _, file := range files {
		if ignored, _ := patternmatcher.MatchesOrParentMatches(file, patterns); ignored && err == nil {
			err = context.Remove(file)
		}
	}
	return err
}

// argument returns the setting of an ARG: the one given for this build, or the Dockerfile's.
func (j *job) argument(arg instructions.KeyValuePairOptional, known []string) []string {
	j.named = append(j.named, arg.Key)
	if given, ok := j.Args[arg.Key]; ok && given != nil {
		return []string{arg.Key + "=" + *given}
	}
	if arg.Value == nil {
		return nil
	}
	value, _, err := j.lex.ProcessWord(*arg.Value, shell.EnvsFromSlice(known))
	if err != nil {
		value = *arg.Value
	}
	return []string{arg.Key + "=" + value}
}

// warnUnused names the build arguments that no ARG has asked for.
func (j *job) warnUnused() {
	unused := slices.DeleteFunc(slices.Sorted(maps.Keys(j.Args)), func(arg string) bool { return isProxy(arg) || slices.Contains(j.named, arg) })
	if len(unused) > 0 {
		fmt.Fprintf(j.out, "[Warning] One or more build-args %v were not consumed\n", unused)
	}
}

// begin says which instruction comes.
func (j *job) begin(text string) {
	j.step++
	fmt.Fprintf(j.out, "Step %d/%d : %s\n", j.step, j.steps, text)
}

// base returns the image that a FROM names: an earlier stage, nothing, or one with a name.
func (j *job) base(what string) (*image.Image, error) {
	if s := j.earlier(what); s != nil {
		return s.image, nil
	}
	if !j.Pull {
		if i, err := j.Engine.Images.Hold(j.ctx, what); err == nil {
			return i, nil
		}
	}
	ref, err := image.Parse(what)
	if err != nil {
		return nil, errdefs.ErrInvalidArgument.WithMessage(err.Error())
	}
	return j.Fetch(j.ctx, ref)
}

// earlier returns the stage with a name or number.
func (j *job) earlier(what string) *stage {
	for n, s := range j.stages {
		if s.name != "" && strings.EqualFold(s.name, what) || fmt.Sprint(n) == what {
			return s
		}
	}
	return nil
}
