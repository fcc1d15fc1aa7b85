// Package kubernetes sets Kubernetes up on a corebox cluster, and keeps it running. It is what
// `nodectl kubernetes` calls, and is not meant for other programs.
//
// An operator's command stores a spec. An agent on each labelled node compares the spec with its
// node, runs kubeadm, and reports. See docs/adr/0077-kubernetes-agent.md.
package kubernetes

import (
	"context"
	"io"
	"net/netip"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/kubernetes/internal/operator"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
)

// DefaultMinor is the minor version that a new cluster gets.
const DefaultMinor = plan.DefaultMinor

// Bundle adds the programs and images of a version to a directory, and returns the exact version.
func Bundle(ctx context.Context, dir, arch, version, mirror, registry string) (string, error) {
	exact, err := operator.Bundle(ctx, dir, arch, version, mirror, registry)
	return exact.String(), err
}

// An Operator runs the commands of the same names, each until its context ends.
type Operator struct{ commands operator.Operator }

// NewOperator returns one that signs the group's revisions as author, and checks them against the image's
// applets. It gives its progress to say, and the warnings about the group's config to problems.
func NewOperator(store *clientv3.Client, author string, applets []string, say func(line string), problems io.Writer) Operator {
	return Operator{operator.Operator{Store: store, Author: author, Applets: applets, Say: say, Problems: problems}}
}

// Options are those of Enable. What is nil or zero stays as it is, or has its default.
type Options struct {
	Version                    string
	Mirror, Registry           *string
	PodNetwork, ServiceNetwork netip.Prefix
	Addons                     *[]string
}

// Enable sets Kubernetes up, or changes its options.
func (o Operator) Enable(ctx context.Context, options Options) error {
	return o.commands.Enable(ctx, operator.Options(options))
}

// Upgrade takes the cluster to a version, or to the latest patch of 1.MINOR.
func (o Operator) Upgrade(ctx context.Context, version string) error {
	return o.commands.Upgrade(ctx, version)
}

// Renew has the control plane replace its certificates now.
func (o Operator) Renew(ctx context.Context) error { return o.commands.Renew(ctx) }

// Remove takes a node out of Kubernetes. With force, it is neither drained nor waited for.
func (o Operator) Remove(ctx context.Context, node string, force bool) error {
	return o.commands.Remove(ctx, node, force)
}

// Disable resets every node, and deletes Kubernetes' objects.
func (o Operator) Disable(ctx context.Context) error { return o.commands.Disable(ctx) }

// Kubeconfig returns an administrator's, for HOST:PORT or, given "", for a control-plane node.
func (o Operator) Kubeconfig(ctx context.Context, server string, lifetime time.Duration) ([]byte, error) {
	return o.commands.Kubeconfig(ctx, server, lifetime)
}
