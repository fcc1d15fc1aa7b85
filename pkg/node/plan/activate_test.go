package plan

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/corebox-os/corebox/pkg/node/change"
)

func TestSettingsRestartTheirDaemon(t *testing.T) {
	for file, unit := range map[string]string{
		"/etc/docker/daemon.json":          "boxd.service",
		"/etc/corebox/kvd.env":             "kvd.service",
		"/etc/ssh/sshd_config.d/port.conf": "sshd.service",
	} {
		a := Activate([]change.Change{{Path: file, New: change.Entry{Kind: change.File}}})
		assert.Equal(t, []change.Reader{{Unit: unit, Verb: change.Restart}}, a.Daemons, file)
	}
}
