// Package kubernetes sets Kubernetes up on a corebox cluster, and keeps it running. It is what
// `nodectl kubernetes` calls, and is not meant for other programs.
//
// An operator's command stores a spec. An agent on each labelled node compares the spec with its
// node, runs kubeadm, and reports. See docs/adr/0077-kubernetes-agent.md.
package kubernetes

import (
	"context"

	"github.com/corebox-os/corebox/pkg/kubernetes/internal/operator"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
)

type (
	// An Operator runs the commands.
	Operator = operator.Operator
	// Options are those of Operator.Enable.
	Options = operator.Options
	// An Addon is the name of an add-on.
	Addon = plan.Addon
)

// DefaultMinor is the minor version that a new cluster gets.
const DefaultMinor = plan.DefaultMinor

// Bundle adds the programs and images of a version to a directory, and returns the exact version.
func Bundle(ctx context.Context, dir, arch, version, mirror, registry string) (string, error) {
	exact, err := operator.Bundle(ctx, dir, arch, version, mirror, registry)
	return exact.String(), err
}
