//go:build full

package vm_test

// awaiting returns a command that waits for a condition, and prints its output.
func awaiting(condition string) string {
	return "timeout 300 sh -c 'until " + condition + "; do sleep 1; done' 2> /dev/null"
}

// discovery covers what depends on systemd: boxd's name server, units as services, and reloads. boxd
// must not have run yet. It leaves the container web.
func (n *node) discovery() {
	n.prints(awaiting("dig +short corebox.node.corebox | grep ^10"), "10.0.2.15", "grep nameserver /etc/resolv.conf | head -1", "nameserver 198.19.53.53")
	n.pipe([]byte(`[Service]
User=core
ExecStart=/bin/sleep 1000
ExecStartPost=+nodectl services register db --port 5432 --check none --interval 1s --unit %n
ExecReload=+/bin/cp /run/db.cfg /run/db.loaded
`), "sudo tee /run/systemd/system/db.service")
	n.run(`sudo sh -ec 'systemctl start db; mkdir -p /etc/corebox/templates.d; cd /etc/corebox/templates.d
		echo "{{range services}}{{.}},{{end}}" > db.tmpl; printf "DESTINATION=/run/db.cfg\nRELOAD=db.service\n" > db.conf'`)
	n.prints(awaiting("grep db, /run/db.loaded"), "db,", "! sudo systemctl is-active boxd", "inactive")

	n.container()
	n.findsContainer()
	n.prints(awaiting("grep web, /run/db.loaded"), "db,web,",
		"sudo rm /etc/corebox/templates.d/db.conf /etc/corebox/templates.d/db.tmpl", "", // its unit is gone after a reboot
		"sudo systemctl stop db; "+awaiting("dig db.service.corebox | grep -o NXDOMAIN"), "NXDOMAIN")

	const started = "sudo box inspect -f '{{.State.Pid}}' web; kvctl get --prefix /corebox/cluster/services/web/ -w json | jq '.kvs[0].create_revision'"
	before := n.run(started)
	n.prints("sudo systemctl restart boxd; "+started, before, fetchByName, "from a container",
		"sudo systemctl stop boxd.path boxd 2> /dev/null; sleep 5; ! sudo systemctl is-active boxd", "inactive", awaiting(webIsRegistered), "8080",
		started, before)
}

const (
	webIsRegistered = "dig +short SRV web.service.corebox | grep -o 8080"
	fetchByName     = "sudo box exec web /busybox wget -qO- http://web.service.corebox:8080/"
)

// findsContainer looks the container web up, from the node and from itself.
func (n *node) findsContainer() {
	n.t.Helper()
	n.prints(awaiting(webIsRegistered), "8080", fetchByName, "from a container")
}
