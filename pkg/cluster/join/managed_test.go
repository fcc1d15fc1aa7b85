package join

import (
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/node/nodedconf"
)

func TestGroupsCannotSetWhatJoiningSets(t *testing.T) {
	for _, line := range (Host{}).storeEnv(local.State{}) {
		name, _, _ := strings.Cut(line, "=")
		if !nodedconf.Manages(name) || !nodedconf.Manages(strings.Replace(name, "KVD_", "ETCD_", 1)) {
			t.Errorf("a group could override %s: add it to nodedconf.Manages", name)
		}
	}
	for _, name := range []string{"KVD_QUOTA_BACKEND_BYTES", "NAME", "MY_NAME"} {
		if nodedconf.Manages(name) {
			t.Errorf("the cluster claims %s", name)
		}
	}
}
