//go:build full

package application

import (
	"fmt"
	"testing"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// holdResolv keeps the service running after it has written resolv.conf, for as long as /run/hold exists.
const holdResolv = `[Service]
ExecStartPost=/usr/bin/sh -c 'while test -e /run/hold; do touch /run/corebox/held; sleep 0.1; done'
`

func TestResolvConfMissesNoChange(t *testing.T) {
	l := lab.New(t)
	n := l.Add()
	l.Write(n.Dir+"/etc/systemd/system/corebox-resolv.service.d/hold.conf", holdResolv)
	l.Boot()
	n.Run("systemctl kill --signal STOP systemd-networkd") // the test writes its state
	learn := func(server int) {
		n.Run(fmt.Sprintf("cd /run/systemd/netif; echo DNS=192.0.2.%d >new; mv new state", server))
	}
	await := func(server int) {
		n.Run(fmt.Sprintf(`timeout 60 sh -c 'until grep -qx "nameserver 192.0.2.%d" /etc/resolv.conf; do sleep 0.05; done'`, server))
	}

	l.Step("a change while the service runs", func() {
		n.Run("touch /run/hold")
		learn(1)
		n.Await("", "ls /run/corebox/held")
		learn(2)
		n.Run("rm /run/hold")
		await(2)
	})
	l.Step("more changes than systemd's rate limits allow", func() {
		for server := 3; server < 40; server++ {
			learn(server)
			await(server)
		}
	})
}
