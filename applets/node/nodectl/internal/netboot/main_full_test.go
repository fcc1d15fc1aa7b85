//go:build full

package netboot_test

import (
	"testing"

	"github.com/corebox-os/corebox/applets/kvd"
	"github.com/corebox-os/corebox/applets/nodectl"
	"github.com/corebox-os/corebox/applets/noded"
	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/cluster/clustertest"
)

func TestMain(m *testing.M) {
	clustertest.Main(m, cli.Table{{Name: "kvd", Main: kvd.Main}, {Name: "nodectl", Main: nodectl.Main}, {Name: "noded", Main: noded.Main}})
}
