package vm_test

import (
	"testing"

	"github.com/corebox-os/corebox/scripts/update/lab"
)

// TestUpdate is `make demo-update`.
func TestUpdate(t *testing.T) {
	t.Parallel()
	n := lab.New(t, "../../..").Demo()
	n.Want("systemctl --failed --no-legend --plain", "^$")
	n.Want("become -u core sh -c 'updatectl channel; updatectl pin; ! updatectl lock'", "^stable(\nupdatectl: permission denied.*){2}")
}
