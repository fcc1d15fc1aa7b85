//go:build !client

package follower

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/store/groupconfig"
	"github.com/corebox-os/corebox/pkg/box/quadlet"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/nodedconf"
)

// standbyUnit runs a service while the node holds its lock. Its text does not depend on the
// revision: when a trial replaces the container, the unit's restart starts the new container.
const standbyUnit = `[Unit]
Description=Service %[2]s of group %[1]s
Wants=boxd.socket
After=boxd.socket boxd.service
StartLimitIntervalSec=0

[Service]
ExecStartPre=/usr/bin/box group compose start %[1]s %[2]s
%[3]s
TimeoutStartSec=infinity
Restart=always
RestartSec=1
`

// longGrace is the stop_grace_period up to which the node's default for units leaves time for a drain too.
// Another text would restart the services that have the unit already.
const longGrace = 15 * time.Second

// addStandbys adds the units and the lock files of the services that run on one node at a time.
func addStandbys(config *groupconfig.Config, group string, services []project.Service) {
	units, locks := map[string][]string{}, map[string]project.Lock{}
	for _, s := range services {
		if s.Lock == nil {
			continue
		}
		unit := project.StandbyUnit(group, s.Name)
		follow := strings.Join(quadlet.Follow(s.Lock.Container), "\n")
		if grace := s.StopGrace(); grace > longGrace {
			follow += fmt.Sprintf("\nTimeoutStopSec=%.0f", (grace + longGrace).Seconds())
		}
		config.Add("/etc/systemd/system/"+unit, 0o644, "inline", fmt.Sprintf(standbyUnit, group, s.Name, follow))
		name := s.Lock.Name
		units[name] = append(units[name], unit)
		locks[name] = project.Lock{Address: cmp.Or(locks[name].Address, s.Lock.Address), TTL: cmp.Or(locks[name].TTL, s.Lock.TTL)}
	}
	for _, name := range slices.Sorted(maps.Keys(locks)) {
		text := "UNITS=" + strings.Join(slices.Sorted(slices.Values(units[name])), " ") + "\n"
		if address := locks[name].Address; address != "" {
			text += "ADDRESS=" + address + "\n"
		}
		if ttl := locks[name].TTL; ttl != "" {
			text += "TTL=" + ttl + "\n"
		}
		config.Add(nodedconf.ServicesDir+"/"+name+".lock", 0o644, "inline", text)
	}
}
