package buildkit

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/moby/buildkit/executor/resources"
	resourcetypes "github.com/moby/buildkit/executor/resources/types"
	"github.com/moby/buildkit/executor/runcexecutor"
	"github.com/moby/buildkit/solver/pb"
	"github.com/moby/buildkit/util/network"
	"github.com/moby/buildkit/worker/base"
	"github.com/opencontainers/runtime-spec/specs-go"

	"github.com/corebox-os/corebox/pkg/box/engine"
)

// bundles is the directory with the OCI bundle of each running step, named after its container.
func (b *Builder) bundles() string { return filepath.Join(b.dir, "executor") }

// sharedMounts is where BuildKit mounts the snapshots that steps use.
func (b *Builder) sharedMounts() string { return filepath.Join(b.dir, "cachemounts") }

// addExecutor has the worker run steps with this program as runc.
func (b *Builder) addExecutor(opt *base.WorkerOpt) (err error) {
	config, runc := b.engine.Config(), filepath.Join(b.run, "runc")
	if err := errors.Join(os.RemoveAll(b.run), os.Mkdir(b.run, 0o700), os.Symlink(config.Program, runc)); err != nil {
		return err
	}
	if opt.ResourceMonitor, err = resources.NewMonitor(); err != nil {
		return err
	}
	opt.NetworkProviders = map[pb.NetMode]network.Provider{
		pb.NetMode_UNSET: bridge{b.engine}, pb.NetMode_HOST: network.NewHostProvider(), pb.NetMode_NONE: network.NewNoneProvider(),
	}
	for mode, provider := range opt.NetworkProviders {
		opt.NetworkProviders[mode] = withDefaults{provider, &config}
	}
	opt.Executor, err = runcexecutor.New(runcexecutor.Opt{
		Root: b.bundles(), CommandCandidates: []string{runc}, DefaultCgroupParent: config.Cgroup, ResourceMonitor: opt.ResourceMonitor,
		OOMScoreAdj: new(0), // not the engine's, which the kernel spares
	}, opt.NetworkProviders)
	return err
}

// bridge gives each step what a container on the default network gets.
type bridge struct{ engine *engine.Engine }

func (bridge) Close() error { return nil }

func (b bridge) New(context.Context, string, network.NamespaceOptions) (network.Namespace, error) {
	n, err := b.engine.NewBuildNetwork()
	if err != nil {
		return nil, err
	}
	return stepNetwork{n}, nil
}

type stepNetwork struct{ *engine.BuildNetwork }

// Set also replaces BuildKit's resolv.conf, which would fall back to public DNS servers when
// the host's are on loopback.
func (n stepNetwork) Set(spec *specs.Spec) error {
	for i, ns := range spec.Linux.Namespaces {
		if ns.Type == specs.NetworkNamespace {
			spec.Linux.Namespaces[i].Path = n.Namespace
		}
	}
	for i, m := range spec.Mounts {
		if m.Destination == "/etc/resolv.conf" {
			spec.Mounts[i].Source = n.ResolvConf
		}
	}
	return nil
}

// Sample reports no traffic counters, like BuildKit's host and none networks.
func (stepNetwork) Sample() (*resourcetypes.NetworkSample, error) { return nil, nil }
