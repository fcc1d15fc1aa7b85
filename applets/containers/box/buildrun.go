package box

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"

	"github.com/docker/cli/cli/command"
	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/exporter/containerimage/exptypes"
	"github.com/moby/buildkit/solver/errdefs"
	"github.com/moby/buildkit/util/progress/progressui"
	"golang.org/x/sync/errgroup"

	"github.com/corebox-os/corebox/pkg/box/buildkit/options"
)

// A buildCall is one build with BuildKit.
type buildCall struct {
	buildFlags
	docker          command.Cli
	frontend        options.Build
	dockerfile      string    // "" for the context's, "-" for input
	input           io.Reader // of a context or Dockerfile named "-"
	tags, cacheFrom []string
	iidFile         string
	quiet           bool

	solve client.SolveOpt
	temp  string // directory for a Dockerfile from the input
}

func (b *buildCall) run(ctx context.Context, source string) (err error) {
	engine, gateway, err := connectBuildKit(ctx, b.docker)
	if err != nil {
		return err
	}
	defer func() { _ = engine.Close() }() // the result is known by then
	defer func() { err = errors.Join(err, os.RemoveAll(b.temp)) }()
	if err := b.prepare(gateway, source); err != nil {
		return err
	}
	if b.iidFile != "" { // a failed build must not leave the last one's ID
		if err := os.Remove(b.iidFile); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	response, err := b.watch(ctx, engine)
	if err != nil {
		return explainBuild(b.docker.Err(), err)
	}
	return b.report(response.ExporterResponse)
}

// prepare fills in the request. The caller removes b.temp.
func (b *buildCall) prepare(gateway, source string) error {
	if err := b.configure(gateway); err != nil {
		return err
	}
	return b.addContexts(source)
}

// connectBuildKit returns a client of the engine's BuildKit, and the address of "host-gateway".
func connectBuildKit(ctx context.Context, docker command.Cli) (engine *client.Client, gateway string, err error) {
	api := docker.Client()
	engine, err = client.New(ctx, "", client.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
		return api.DialHijack(ctx, "/grpc", "h2c", nil)
	}))
	if err != nil {
		return nil, "", err
	}
	workers, err := engine.ListWorkers(ctx)
	if err != nil || len(workers) == 0 {
		return nil, "", errors.Join(errors.New("cannot reach the engine's BuildKit"), err, engine.Close())
	}
	return engine, workers[0].Labels[options.HostGatewayLabel], nil
}

// watch runs the build and shows its progress; with --quiet, only if it fails.
func (b *buildCall) watch(ctx context.Context, engine *client.Client) (*client.SolveResponse, error) {
	var held bytes.Buffer
	var out io.Writer = os.Stderr
	mode := progressui.DisplayMode(cmp.Or(b.progress, os.Getenv("BUILDKIT_PROGRESS")))
	if b.quiet {
		out, mode = &held, progressui.PlainMode
	}
	display, err := progressui.NewDisplay(out, mode)
	if err != nil {
		return nil, err
	}
	status := make(chan *client.SolveStatus)
	var shown errgroup.Group
	shown.Go(func() error {
		_, err := display.UpdateFrom(context.WithoutCancel(ctx), status)
		return err
	})
	response, err := engine.Solve(ctx, nil, b.solve, status)
	if err = errors.Join(err, shown.Wait()); err != nil {
		_, _ = held.WriteTo(b.docker.Err())
	}
	return response, err
}

// explainBuild prints the lines of the Dockerfile that failed, and returns the error as buildx words it.
func explainBuild(w io.Writer, err error) error {
	for _, source := range errdefs.Sources(err) {
		_ = source.Print(w)
	}
	return fmt.Errorf("ERROR: %w", err)
}

func (b *buildCall) report(result map[string]string) error {
	if b.metadataFile != "" {
		encoded, err := json.MarshalIndent(result, "", "  ")
		if err == nil {
			err = os.WriteFile(b.metadataFile, encoded, 0o644)
		}
		if err != nil {
			return err
		}
	}
	id := cmp.Or(result[exptypes.ExporterImageConfigDigestKey], result[exptypes.ExporterImageDigestKey])
	if b.iidFile != "" {
		if id == "" {
			return errors.New("cannot write --iidfile: the output is not an image")
		}
		if err := os.WriteFile(b.iidFile, []byte(id), 0o644); err != nil {
			return err
		}
	}
	if id == "" || !b.quiet {
		return nil
	}
	_, err := fmt.Fprintln(b.docker.Out(), id)
	return err
}
