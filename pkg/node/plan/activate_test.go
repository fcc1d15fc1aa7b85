package plan

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/node/change"
)

func TestUnitsOfContainerFiles(t *testing.T) {
	file := func(lines string) change.Entry {
		return change.NewFile(0o644, "[Container]\n"+lines+"\n[Install]\nWantedBy=multi-user.target\n")
	}
	const web = quadletDir + "web.container"
	for want, c := range map[string]change.Change{
		"[web.service] []":             {Path: web + ".d/a.conf", Old: file("")},
		"[] [web.service]":             {Path: web, Old: file("")},
		"[site.service] []":            {Path: web, New: file("ServiceName=site")},
		"[site.service] [web.service]": {Path: web, Old: file(""), New: file("ServiceName=site")},
	} {
		if got := fmt.Sprint(Units([]change.Change{c})); got != want {
			t.Errorf("%v: %s, want %s", c, got, want)
		}
	}
}

func TestSettingsRestartTheirDaemon(t *testing.T) {
	for file, unit := range map[string]string{
		"/etc/docker/daemon.json":          "boxd.service",
		"/etc/corebox/kvd.env":             "kvd.service",
		"/etc/ssh/sshd_config.d/port.conf": "sshd.service",
	} {
		started, _ := Units([]change.Change{{Path: file, New: change.Entry{Kind: change.File}}})
		if len(started) != 1 || started[0] != unit {
			t.Errorf("%s restarts %q, want %s", file, started, unit)
		}
	}
}

func TestAChangeOfItsUnitStartsARestingUpdater(t *testing.T) {
	for unit, starts := range map[string]bool{"updated.service": true, "sshd.service": false} {
		dropIn := change.Change{Path: unitDir + unit + ".d/own.conf", New: change.Entry{Kind: change.File}}
		commands := Activation([]change.Change{dropIn}, false)
		last := strings.Join(commands[len(commands)-1], " ")
		require.Equal(t, starts, strings.HasSuffix(last, "--no-block start updated.service"), last)
	}
}
