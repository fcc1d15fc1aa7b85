//go:build full

package applets

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/clitest"
)

func TestSlowScripts(t *testing.T) { clitest.Scripts(t, clitest.Files(t, ".", late(), "full/*.txtar")) }
