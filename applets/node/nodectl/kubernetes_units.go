//go:build !client

package nodectl

import (
	"os"
	"os/signal"
	"syscall"

	"github.com/sirupsen/logrus"
	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/kubernetes"
)

// kubernetesUnitCommands are run by the units and hooks of a node.
func kubernetesUnitCommands() []*ucli.Command {
	return []*ucli.Command{
		{Name: "agent", Hidden: true, Action: runKubernetesAgent},
		{Name: "pre-kubelet", Hidden: true, Action: func(*ucli.Context) error { return kubernetes.BeforeKubelet() }},
		{Name: "pre-reboot", Hidden: true, Action: func(ctx *ucli.Context) error {
			return ctl.WithStore(ctx, func(store *clientv3.Client) error { return kubernetes.BeforeReboot(ctx.Context, store) })
		}},
		{Name: "post-reboot", Hidden: true, Action: func(ctx *ucli.Context) error {
			return kubernetes.AfterReboot(ctx.Context, os.Getenv("UPDATE_OUTCOME") != "cancelled")
		}},
	}
}

func runKubernetesAgent(ctx *ucli.Context) error {
	running, stop := signal.NotifyContext(ctx.Context, syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	log := logrus.New()
	log.SetFormatter(&logrus.TextFormatter{DisableTimestamp: true})
	return kubernetes.RunAgent(running, log)
}
