//go:build full

package vm_test

import (
	"testing"

	"github.com/corebox-os/corebox/scripts/vm"
)

// TestDiscovery covers what depends on systemd: boxd's drop-in, units as services, reloads
// and the order at boot.
func TestDiscovery(t *testing.T) {
	t.Parallel()
	until := func(condition string) string {
		return "timeout 300 sh -c 'until " + condition + "; do sleep 1; done' 2> /dev/null"
	}
	registered := until("dig +short SRV web.service.corebox | grep -o 8080")
	const fetch = "sudo box exec web /busybox wget -qO- http://web.service.corebox:8080/"
	const started = "sudo box inspect -f '{{.State.Pid}}' web; kvctl get --prefix /corebox/cluster/services/web/ -w json | jq '.kvs[0].create_revision'"

	n := boot(t, vm.Config{})
	n.run("sudo nodectl init --name n1")
	n.prints(until("dig +short n1.node.corebox | grep ^10"), "10.0.2.15", "grep nameserver /etc/resolv.conf | head -1", "nameserver 198.19.53.53")
	n.pipe([]byte(`[Service]
User=core
ExecStart=/bin/sleep 1000
ExecStartPost=+nodectl services register db --port 5432 --check none --interval 1s --unit %n
ExecReload=+/bin/cp /run/db.cfg /run/db.loaded
`), "sudo tee /run/systemd/system/db.service")
	n.run(`sudo sh -ec 'systemctl start db; mkdir /etc/corebox/templates.d; cd /etc/corebox/templates.d
		echo "{{range services}}{{.}},{{end}}" > db.tmpl; printf "DESTINATION=/run/db.cfg\nRELOAD=db.service\n" > db.conf'`)
	n.prints(until("grep db, /run/db.loaded"), "db,", "! sudo systemctl is-active boxd", "inactive")

	n.container()
	n.prints(registered, "8080", fetch, "from a container", until("grep web, /run/db.loaded"), "db,web,",
		"sudo systemctl stop db; "+until("dig db.service.corebox | grep -o NXDOMAIN"), "NXDOMAIN")

	before := n.run(started)
	n.prints("sudo systemctl restart boxd; "+started, before, fetch, "from a container",
		"sudo systemctl stop boxd.path boxd 2> /dev/null; sleep 5; ! sudo systemctl is-active boxd", "inactive", registered, "8080",
		started, before)

	n.powerCycle()
	n.prints(registered, "8080", fetch, "from a container")
}
