//go:build full

package netboot_test

import (
	"testing"

	"github.com/corebox-os/corebox/applets/node/kvd"
	"github.com/corebox-os/corebox/applets/node/nodectl"
	"github.com/corebox-os/corebox/applets/node/noded"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func TestMain(m *testing.M) {
	clustertest.Main(m, cli.Table{{Name: "kvd", Main: kvd.Main}, {Name: "nodectl", Main: nodectl.Main}, {Name: "noded", Main: noded.Main}})
}
