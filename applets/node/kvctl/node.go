package kvctl

import (
	"os"
	"slices"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/kv/remote"
)

// asNodeOperator makes root an operator on a node that holds a replica of its cluster's store,
// unless the command line or the environment says anything about the connection.
func asNodeOperator(o *remote.Options, flags *ucli.Context) {
	if slices.ContainsFunc([]string{"endpoints", "discovery-srv", "cert", "key", "cacert", "user", "auth-jwt-token"}, flags.IsSet) {
		return
	}
	access := local.FindRoot().Access(local.OperatorFile)
	if _, err := os.ReadFile(access.Cert); err == nil {
		o.Endpoints, o.CACert, o.Cert, o.Key = access.Endpoints, access.CA, access.Cert, access.Key
	}
}
