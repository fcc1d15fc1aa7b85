//go:build full || soak

package cluster

import (
	"context"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/corebox-os/corebox/applets"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
	"github.com/corebox-os/corebox/pkg/update/gate"
)

func TestMain(m *testing.M) {
	const marker = "SOAK_MOUNT_NAMESPACE"
	switch name := filepath.Base(os.Args[0]); {
	case name == "systemctl", name == "soak-updated", name == "gated-updated", name == "gate":
	case !strings.HasSuffix(name, ".test"): // whatever a daemon starts must never run the test again
		os.Exit(applets.Main(os.Args))
	case os.Getenv(marker) == "":
		log.Fatal(syscall.Exec("/usr/bin/unshare", append([]string{"unshare", "--mount"}, os.Args...), append(os.Environ(), marker+"=1")))
	}
	table := slices.DeleteFunc(applets.Table(), func(a cli.Applet) bool {
		return !slices.Contains([]string{"box", "boxd", "boxgenerator", "corebox", "kvctl", "kvd", "nodectl", "noded", "updatectl"}, a.Name)
	})
	clustertest.Main(m, append(table,
		cli.Applet{Name: "soak-updated", Main: Updated}, cli.Applet{Name: "gated-updated", Main: gatedUpdated}, cli.Applet{Name: "gate", Main: passGate}))
}

// gatedUpdated is Updated with a real baseline.
func gatedUpdated(c *cli.Call) error { return runUpdated(c, gate.At(string(local.FindRoot())).Capture) }

// passGate is `updatectl boot gate`.
func passGate(*cli.Call) error {
	return gate.At(string(local.FindRoot())).Pass(context.Background(), 2*time.Minute)
}
