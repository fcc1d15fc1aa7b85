//go:build full

package vm_test

import (
	"testing"

	"github.com/corebox-os/corebox/scripts/vm"
)

// TestQuadletAndSecrets has the two share a node.
func TestQuadletAndSecrets(t *testing.T) {
	t.Parallel()
	n := boot(t, vm.Config{})
	t.Run("Quadlet without boxd", func(t *testing.T) { n.in(t).quadletWithoutBoxd() })
	t.Run("secrets", func(t *testing.T) { n.in(t).secrets() })
}

// secrets covers what depends on systemd: credentials, restarts, the order at boot, and the journal.
func (n *node) secrets() {
	until := func(condition string) string {
		return "timeout 300 sh -c 'until " + condition + "; do sleep 1; done' 2> /dev/null"
	}
	const set = " | sudo nodectl secret set db-password --timeout 10m"
	const delivered = "db-password: delivered to 1/1 nodes"

	n.run("sudo nodectl init --name n1 --label role=db")
	n.pipe([]byte(`[Unit]
Requires=corebox-secret@db-password.service
After=corebox-secret@db-password.service

[Service]
User=core
RuntimeDirectory=db
LoadCredential=password:/run/corebox/secrets/db-password
ExecStartPre=/bin/cp %d/password /run/db/seen
ExecStart=/bin/sh -c 'echo "connecting with $$(cat %d/password)"; exec sleep 10000'

[Install]
WantedBy=multi-user.target
`), "sudo tee /etc/systemd/system/db.service")
	n.run("sudo systemctl enable db 2> /dev/null; sudo systemctl start --no-block db")
	n.prints(until("sudo systemctl is-active corebox-secret@db-password | grep activating"), "activating",
		"printf first-value"+set+" --selector role=db --restart db.service --restart absent.service", delivered,
		until("grep -o first-value /run/db/seen"), "first-value",
		"printf second-value"+set, delivered,
		until("grep -o second-value /run/db/seen"), "second-value",
		"stat -f -c %T /run/corebox/secrets; stat -c '%U %a' /run/corebox/secrets/db-password", "tmpfs\nroot 400")

	n.powerCycle()
	n.prints(until("grep -o second-value /run/db/seen"), "second-value",
		until(`sudo nodectl logs -u db | grep -o -m 1 "connecting with .redacted."`), "connecting with [redacted]")
}
