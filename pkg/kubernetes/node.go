//go:build !client

package kubernetes

import (
	"context"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/kubernetes/internal/agent"
)

// RunAgent maintains this node's part of Kubernetes until ctx ends.
func RunAgent(ctx context.Context, log *logrus.Logger) error { return agent.Run(ctx, log) }

// BeforeKubelet fits the kubelet's thresholds to this node, for its next start.
func BeforeKubelet() error { return agent.BeforeKubelet() }

// BeforeReboot drains this node.
func BeforeReboot(ctx context.Context, store *clientv3.Client) error {
	return agent.BeforeReboot(ctx, store)
}

// AfterReboot undoes BeforeReboot. rebooted is false if the update was cancelled.
func AfterReboot(ctx context.Context, rebooted bool) error { return agent.AfterReboot(ctx, rebooted) }
