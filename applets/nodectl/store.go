package nodectl

import (
	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// credentialsFlag belongs to every verb that calls withStore.
func credentialsFlag() ucli.Flag {
	return &ucli.StringFlag{Name: "credentials", EnvVars: []string{"NODECTL_CREDENTIALS"}, Usage: "use the credentials in `DIR` instead of this node's"}
}

// withStore connects to the cluster's store for the duration of use. Calls wait while the store
// is unreachable, so they need a deadline.
func withStore(ctx *ucli.Context, use func(*clientv3.Client) error) error {
	access, err := findAccess(ctx)
	if err != nil {
		return err
	}
	isRoot := ctx.String("credentials") == "" && access.Cert != ""
	if via := local.FindRoot().Report().Via; isRoot && via.IsValid() {
		access.Endpoints = []string{local.URL(via, layout.ClientPort)}
	}
	return access.Use(ctx.Context, use)
}
