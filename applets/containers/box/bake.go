package box

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/docker/cli/cli/command"
	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/exporter/containerimage/exptypes"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
)

// A bake builds the services of a Compose project, at the same time where they allow it.
type bake struct {
	docker  command.Cli
	file    bakeFile
	engine  *client.Client
	gateway string
	quiet   bool
	results map[string]func() (map[string]string, error) // by target; the first call builds it
}

// bakeCommand is `buildx bake` as Compose runs it: the file is standard input, and progress goes
// to standard error as JSON.
func bakeCommand(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{Use: "bake", Args: cobra.NoArgs}
	flags := cmd.Flags()
	flags.String("file", "-", "")
	flags.StringArray("allow", nil, "") // Compose allows all that its file asks for
	progress, metadataFile, builder := flags.String("progress", "", ""), flags.String("metadata-file", "", ""), flags.String("builder", "default", "")
	sbom, provenance := flags.String("sbom", "false", ""), flags.String("provenance", "false", "")
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		switch {
		case *builder != "default":
			return needsBuildx("--builder")
		case *sbom != "false" || *provenance != "false":
			return errNoAttestations
		}
		b := &bake{docker: docker, quiet: *progress == "quiet"}
		if b.file, err = readBakeFile(docker.In()); err != nil {
			return err
		}
		if b.engine, b.gateway, err = connectBuildKit(cmd.Context(), docker); err != nil {
			return err
		}
		defer func() { _ = b.engine.Close() }() // the result is known by then
		results, err := b.buildAll(cmd.Context())
		if err != nil {
			return explainBuild(docker.Err(), err)
		}
		encoded, err := json.Marshal(results)
		if err != nil {
			return err
		}
		return os.WriteFile(*metadataFile, encoded, 0o600)
	}
	return cmd
}

// buildAll returns the exporter's response for each target. The first failure cancels the others.
func (b *bake) buildAll(ctx context.Context) (map[string]map[string]string, error) {
	names, err := b.file.order(b.file.Group["default"].Targets, nil, nil)
	if err != nil {
		return nil, err
	}
	group, ctx := errgroup.WithContext(ctx)
	b.results = map[string]func() (map[string]string, error){}
	for _, name := range names {
		b.results[name] = sync.OnceValues(func() (map[string]string, error) {
			response, err := b.build(ctx, name)
			if err != nil {
				return nil, fmt.Errorf("service %s: %w", name, err)
			}
			return response, nil
		})
	}
	responses := make([]map[string]string, len(names))
	for i, name := range names {
		group.Go(func() (err error) {
			responses[i], err = b.results[name]()
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	all := map[string]map[string]string{}
	for i, name := range names {
		all[name] = responses[i]
	}
	return all, nil
}

func (b *bake) build(ctx context.Context, name string) (_ map[string]string, err error) {
	target := b.file.Target[name]
	call, err := target.call(b.docker)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(b.file.Group["default"].Targets, name) { // only another build needs it
		call.tags, call.outputs, call.cacheTo = nil, nil, nil
	}
	for key, value := range target.Contexts {
		if other, ok := strings.CutPrefix(value, targetContext); ok {
			result, err := b.results[other]()
			if err != nil {
				return nil, err
			}
			// The engine finds the image by its ID, whatever the name.
			value = "docker-image://compose.invalid/service@" + result[exptypes.ExporterImageConfigDigestKey]
		}
		call.contexts = append(call.contexts, key+"="+value)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(call.temp)) }()
	if err := call.prepare(b.gateway, target.Context); err != nil {
		return nil, err
	}
	status := make(chan *client.SolveStatus)
	var shown sync.WaitGroup
	defer shown.Wait()
	shown.Go(func() {
		for s := range status {
			b.show(name, s)
		}
	})
	response, err := b.engine.Solve(ctx, nil, call.solve, status)
	if err != nil {
		return nil, err
	}
	return response.ExporterResponse, nil
}

// show passes progress on, with the target's name before each step if there are several.
func (b *bake) show(name string, s *client.SolveStatus) {
	if b.quiet {
		return
	}
	if len(b.results) > 1 {
		for _, step := range s.Vertexes {
			if rest, ok := strings.CutPrefix(step.Name, "["); ok {
				step.Name = "[" + name + " " + rest
			} else {
				step.Name = "[" + name + "] " + step.Name
			}
		}
	}
	_ = json.NewEncoder(os.Stderr).Encode(s) // one write, so lines do not mix
}
