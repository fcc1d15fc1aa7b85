//go:build client

package nodectl

import (
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/contexts"
)

// The client builds no release, so it has no timer.

func (installVerb) offerTimer(string)                  {}
func renewTimer(*cli.Call, *ucli.Context, string) bool { return false }

func setAddresses(_ *cli.Call, _ *ucli.Context, store contexts.Store, name string, addresses []string) error {
	return store.SetAddresses(name, addresses)
}
