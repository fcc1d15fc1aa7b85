// Package kubernetes sets Kubernetes up on a corebox cluster, and keeps it running. It is what
// `nodectl kubernetes` calls, and is not meant for other programs.
//
// An operator's command stores a spec. An agent on each labelled node compares the spec with its
// node, runs kubeadm, and reports. See docs/adr/0077-kubernetes-agent.md.
package kubernetes

import (
	"context"
	"io"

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
type Operator struct{ operator.Operator }

// NewOperator returns one that signs the group's revisions as author, and checks them against the image's
// applets. It gives its progress to say, and the warnings about the group's config to problems.
func NewOperator(store *clientv3.Client, author string, applets []string, say func(line string), problems io.Writer) Operator {
	return Operator{operator.Operator{Store: store, Author: author, Applets: applets, Say: say, Problems: problems}}
}

// Options are those of Enable. What is nil or zero stays as it is, or has its default.
type Options = operator.Options
