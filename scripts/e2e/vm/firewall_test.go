//go:build full

package vm_test

import (
	"fmt"
	"strings"
	"testing"
)

// TestFirewall covers what depends on systemd and on the image's kernel: the unit and its modules,
// the revert of a config that closes SSH, an invalid file at boot, and the rescue boot.
func TestFirewall(t *testing.T) {
	t.Parallel()
	config := func(rules string) string {
		return fmt.Sprintf("variant: fcos\nversion: 1.5.0\nstorage: {files: [{path: /etc/corebox/firewall.conf, contents: {inline: %q}}]}\n", rules)
	}
	const rules = "allow tcp 22 from 10.0.2.0/24 fd00::/8\nallow tcp,udp 8000-8099 from role=web containers on e*\n"
	const countsSSH = `sudo nodectl firewall | grep -c '^[1-9].* allow tcp 22 from 10.0.2.0/24'`
	n := booted(t, nil, nil)
	n.pipe([]byte(config(rules)), "sudo nodectl config apply -")
	n.prints(countsSSH, "1")

	// The session that closes SSH stays open, and cannot confirm.
	n.pipe([]byte(config("allow tcp 22 from 192.0.2.0/24\n")), "cat > closed.bu")
	output := n.run(`sudo nodectl config apply --try 1m closed.bu; sudo nodectl config confirm
		until sudo nodectl firewall 2>&1 | grep -q 'allow tcp 22 from 10'; do sleep 5; done`)
	for _, want := range []string{"the firewall would close SSH to", "cannot confirm: the config changes the firewall"} {
		if !strings.Contains(output, want) {
			t.Errorf("no %q in:\n%s", want, output)
		}
	}
	n.pipe([]byte(config(rules+"allow tcp 80\n")), "cat > open.bu")
	n.run("sudo nodectl config apply --try 10m open.bu")
	n.run("sudo nodectl config confirm")

	n.run("echo 'allow tcp ssh' | sudo tee /etc/corebox/firewall.conf")
	n.powerCycle()
	const loaded, network = "$(systemctl show -P ExecMainExitTimestampMonotonic corebox-firewall)", "$(systemctl show -P ExecMainStartTimestampMonotonic systemd-networkd)"
	n.prints("test "+loaded+" -gt 0 -a "+loaded+" -lt "+network+" && echo before", "before",
		"nodectl health 2>&1 | grep -o 'SSH is open to every address'", "SSH is open to every address",
		"sudo nodectl firewall 2> /dev/null | grep -c '^[1-9].* built in  *allow tcp 22$'", "1")

	n.run("echo 'allow tcp 80' | sudo tee /etc/corebox/firewall.conf")
	n.powerCycle()
	n.prints("nodectl health 2>&1 | grep -o 'would close SSH'", "would close SSH")

	rescued := &patient{node: n}
	rescued.leaveWith("sudo nodectl rescue reboot")
	rescued.expect(`rescue boot, because`)
	rescued.await("sudo nodectl firewall | grep 'the firewall is off'")
}
