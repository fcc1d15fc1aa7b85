package vm_test

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/update/lab"
)

// TestUpdate is the first half of `make demo-update`. TestARM64 has all of it.
func TestUpdate(t *testing.T) {
	need.Build(t)
	t.Parallel()
	n := lab.New(t, "../../..").DemoUpdate()
	n.Want("systemctl --failed --no-legend --plain", "^$")
	n.Want("become -u core sh -c 'updatectl channel; updatectl pin; ! updatectl lock'", "^stable(\nupdatectl: permission denied.*){2}")
}
