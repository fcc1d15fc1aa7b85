package buildkit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"

	"github.com/containerd/errdefs"
	controlapi "github.com/moby/buildkit/api/services/control"
	"github.com/moby/buildkit/exporter/containerimage/exptypes"
	"github.com/moby/buildkit/identity"
	"github.com/moby/buildkit/util/entitlements"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/box/buildkit/options"
	"github.com/corebox-os/corebox/pkg/box/image/room"
)

const dockerfileFrontend = "dockerfile.v0"

// A Request is a Dockerfile build for a client that does not use the control API.
type Request struct {
	ID      string            // by which Cancel finds it; may be empty
	Session string            // for files, secrets and credentials; may be empty
	Attrs   map[string]string // options of the frontend: see package options
	Context io.Reader         // an archive or a Dockerfile; nil if Attrs or the session give the context
	Output  *controlapi.Exporter
	// Status receives each progress message, as an encoded StatusResponse of the control API.
	Status func([]byte)
}

// Build runs a build and returns the ID of the image, or "" if the output is not an image.
func (b *Builder) Build(ctx context.Context, r Request) (id string, err error) {
	i, err := b.start()
	if err != nil {
		return "", err
	}
	if err := i.checkOutput(ctx, r.Output); err != nil {
		return "", errdefs.ErrInvalidArgument.WithMessage(err.Error())
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if r.ID != "" {
		forget, err := i.track(r.ID, cancel)
		if err != nil {
			return "", err
		}
		defer forget()
	}
	solve := solveRequest(r)
	if r.Context != nil {
		file, err := os.OpenFile(b.dir, os.O_RDWR|unix.O_TMPFILE, 0o600)
		if err != nil {
			return "", err
		}
		defer func() { err = errors.Join(err, file.Close()) }()
		size, err := io.Copy(file, room.Guard(b.dir, r.Context))
		if err != nil {
			return "", fmt.Errorf("cannot read the build context: %w", err)
		}
		url, remove := b.uploads.add(file, size)
		defer remove()
		solve.FrontendAttrs["context"] = url
	}

	statusCtx, endStatus := context.WithCancel(context.WithoutCancel(ctx))
	defer endStatus()
	var status errgroup.Group
	status.Go(func() error {
		return i.controller.Status(&controlapi.StatusRequest{Ref: solve.Ref}, &stream[controlapi.StatusResponse]{ctx: statusCtx, send: func(m *controlapi.StatusResponse) error {
			encoded, err := proto.Marshal(m)
			if err == nil {
				r.Status(encoded)
			}
			return err
		}})
	})
	response, err := i.solve(ctx, solve)
	if ctx.Err() != nil {
		endStatus()
	}
	if statusErr := status.Wait(); err == nil { // a build that did not start has no status
		err = statusErr
	}
	return response.GetExporterResponse()[exptypes.ExporterImageConfigDigestKey], err
}

// checkOutput finds a mistake before the context is uploaded.
func (i *instance) checkOutput(ctx context.Context, output *controlapi.Exporter) error {
	exporter, err := i.worker.Exporter(output.Type, i.sessions)
	if err == nil {
		_, err = exporter.Resolve(ctx, 0, maps.Clone(output.Attrs))
	}
	return err
}

func solveRequest(r Request) *controlapi.SolveRequest {
	solve := &controlapi.SolveRequest{
		Ref: identity.NewID(), Session: r.Session, Frontend: dockerfileFrontend, FrontendAttrs: map[string]string{},
		Exporters: []*controlapi.Exporter{r.Output}, Cache: &controlapi.CacheOptions{},
	}
	maps.Copy(solve.FrontendAttrs, r.Attrs)
	if options.InlineCache(r.Attrs) {
		solve.Cache.Exports = []*controlapi.CacheOptionsEntry{{Type: "inline"}}
	}
	if options.HostNetwork(r.Attrs) {
		solve.Entitlements = []string{string(entitlements.EntitlementNetworkHost)}
	}
	return solve
}

func (i *instance) track(id string, cancel context.CancelFunc) (forget func(), err error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.cancels[id] != nil {
		return nil, errdefs.ErrConflict.WithMessage(fmt.Sprintf("a build with ID %q is already running", id))
	}
	i.cancels[id] = cancel
	return func() {
		i.mu.Lock()
		defer i.mu.Unlock()
		delete(i.cancels, id)
	}, nil
}

// Cancel cancels the build with a Request.ID, if it is running.
func (b *Builder) Cancel(id string) error {
	i, err := b.start()
	if err != nil {
		return err
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if cancel := i.cancels[id]; cancel != nil {
		cancel()
	}
	return nil
}

// A stream receives the responses of a streaming call to the controller, in this process.
type stream[T any] struct {
	grpc.ServerStream // nil: the controller calls only the methods below
	ctx               context.Context
	send              func(*T) error
}

func (s *stream[T]) Context() context.Context     { return s.ctx }
func (s *stream[T]) SendHeader(metadata.MD) error { return nil }
func (s *stream[T]) Send(m *T) error              { return s.send(m) }

func (s *stream[T]) SendMsg(m any) error {
	typed, ok := m.(*T)
	if !ok {
		return fmt.Errorf("unexpected message %T", m)
	}
	return s.send(typed)
}
