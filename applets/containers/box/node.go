package box

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"time"

	"github.com/docker/cli/cli/command"
	cliflags "github.com/docker/cli/cli/flags"
	"github.com/moby/moby/client"
	"github.com/spf13/pflag"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// engineOfNode connects to the engine of a node of the cluster, with $NODECTL_CREDENTIALS or the
// certificate that this node keeps for the group docker.
func engineOfNode(c command.Cli, name string) (client.APIClient, error) {
	root, dir := local.FindRoot(), os.Getenv("NODECTL_CREDENTIALS")
	access, err := root.FindAccess(dir)
	if errors.Is(err, local.ErrAlone) {
		return nil, fmt.Errorf("cannot look up the node %q outside a cluster: use ssh://USER@HOST or tcp://HOST:PORT", name)
	}
	if err != nil {
		return nil, err
	}
	node, err := lookUpNode(access, name)
	if err != nil {
		return nil, err
	}
	if dir == "" {
		access = root.Access(local.EngineFile)
	}
	if _, err := access.Certificate(); err != nil {
		return nil, fmt.Errorf("%w; this needs the group docker on a node with a replica, or an operator's NODECTL_CREDENTIALS", err)
	}
	options, flags := cliflags.NewClientOptions(), pflag.NewFlagSet("", pflag.ContinueOnError)
	options.InstallFlags(flags)
	err = flags.Parse([]string{
		"--host=tcp://" + netip.AddrPortFrom(node.Address, layout.EnginePort).String(),
		"--tlsverify", "--tlscacert=" + access.CA, "--tlscert=" + access.Cert, "--tlskey=" + access.Key,
	})
	if err != nil {
		return nil, err
	}
	options.SetDefaultOptions(flags)
	return command.NewAPIClientFromFlags(options, c.ConfigFile())
}

func lookUpNode(access local.Access, name string) (registry.Node, error) {
	store, err := access.Dial()
	if err != nil {
		return registry.Node{}, err
	}
	defer func() { _ = store.Close() }() // it only reads
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	node, _, err := registry.Get(ctx, store, name, keyspace.Stale())
	return node, err
}
