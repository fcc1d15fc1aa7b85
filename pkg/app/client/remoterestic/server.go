//go:build !client

package remoterestic

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"syscall"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/daemonconfig"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/registry"
)

const (
	// insideVariable is set for the copy of the process that has a mount namespace of its own.
	insideVariable = "COREBOX_RESTIC_NAMESPACE"
	// scratch gets a tmpfs in that namespace. No repository may be there.
	scratch = "/tmp"
	// atOnce is low because each run needs about 100 MiB.
	atOnce = 2
)

// A server has the images that it has pulled.
type server struct {
	registry *registry.Client
	pulling  sync.Mutex
	images   map[string]pulled
}

type pulled struct {
	*image.Image
	err error
}

// Serve responds to a Session until its input ends. It needs root. It runs the process again in a mount namespace, so the
// kernel removes the images and the credentials however that ends.
func Serve(in io.Reader, out io.Writer) error {
	if os.Getenv(insideVariable) == "" {
		cmd := exec.Command("/proc/self/exe")
		cmd.Args, cmd.Env = os.Args, append(os.Environ(), insideVariable+"=1")
		cmd.Stdin, cmd.Stdout, cmd.Stderr = in, out, os.Stderr
		cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNS} // which also makes the mounts private
		return cmd.Run()
	}
	if err := unix.Mount("tmpfs", scratch, "tmpfs", 0, "mode=700"); err != nil {
		return fmt.Errorf("cannot mount a tmpfs: %w", err)
	}
	store, err := image.Open(scratch + "/images")
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }() // it is in memory
	engine := daemonconfig.New()
	_ = engine.Load("") // for its mirrors and its policy. Docker's file may have keys that are refused
	engine.Registry.Store, engine.Registry.Attempts = store, 3
	return (&server{registry: &engine.Registry, images: map[string]pulled{}}).serve(in, out)
}

func (s *server) serve(in io.Reader, out io.Writer) error {
	if _, err := fmt.Fprintln(out, greeting); err != nil {
		return err
	}
	ctx, end := context.WithCancelCause(context.Background())
	defer end(nil)
	requests := make(chan []apps.ResticRun)
	go func() { // it reads on during the runs, so that a lost connection ends them
		defer close(requests)
		for decoder := json.NewDecoder(in); ; {
			var runs []apps.ResticRun
			if err := decoder.Decode(&runs); err != nil {
				end(err)
				return
			}
			requests <- runs
		}
	}()
	for runs := range requests {
		for _, result := range s.runAll(ctx, runs) {
			if err := json.NewEncoder(out).Encode(result); err != nil {
				return err
			}
		}
	}
	if err := context.Cause(ctx); !errors.Is(err, io.EOF) {
		return errors.New("the request is invalid") // the decoder's error may quote a password
	}
	return nil
}

func (s *server) runAll(ctx context.Context, runs []apps.ResticRun) []apps.ResticResult {
	results := make([]apps.ResticResult, len(runs))
	var group errgroup.Group
	group.SetLimit(atOnce)
	for i, run := range runs {
		group.Go(func() error {
			results[i] = s.run(ctx, run)
			return nil
		})
	}
	_ = group.Wait() // the results have the failures
	return results
}

func (s *server) run(ctx context.Context, run apps.ResticRun) apps.ResticResult {
	found, err := s.pull(ctx, run.Image)
	if err != nil {
		return apps.ResticResult{Failure: fmt.Sprintf("the server cannot pull %s: %v", run.Image, err)}
	}
	layers := lists.Map(found.Config.RootFS.DiffIDs, s.registry.Store.Layer)
	root, err := newRoot(layers, run)
	defer root.remove()
	if err != nil {
		return apps.ResticResult{Failure: err.Error()}
	}
	return root.run(ctx, found.Config.Config.Env, run)
}

// pull tries each image once.
func (s *server) pull(ctx context.Context, name string) (*image.Image, error) {
	s.pulling.Lock()
	defer s.pulling.Unlock()
	if p, isKnown := s.images[name]; isKnown {
		return p.Image, p.err
	}
	ref, err := image.Parse(name)
	if err != nil {
		return nil, err
	}
	found, err := s.registry.PullUnnamed(ctx, ref, nil, image.Platform(), func(registry.Progress) {})
	s.images[name] = pulled{found, err}
	return found, err
}
