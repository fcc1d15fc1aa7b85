//go:build full

package vm_test

import "testing"

// TestSecrets covers what depends on systemd: credentials, restarts, the order at boot, and the journal.
func TestSecrets(t *testing.T) {
	t.Parallel()
	const set = " | sudo nodectl secret set db-password --timeout 10m"
	const delivered = "db-password: delivered to 1/1 nodes"

	n := booted(t, nil, nil)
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
	n.prints(awaiting("sudo systemctl is-active corebox-secret@db-password | grep activating"), "activating",
		"printf first-value"+set+" --selector role=db --restart db.service --restart absent.service", delivered,
		awaiting("grep -o first-value /run/db/seen"), "first-value",
		"printf second-value"+set, delivered,
		awaiting("grep -o second-value /run/db/seen"), "second-value",
		"stat -f -c %T /run/corebox/secrets; stat -c '%U %a' /run/corebox/secrets/db-password", "tmpfs\nroot 400")

	n.powerCycle()
	n.prints(awaiting("grep -o second-value /run/db/seen"), "second-value",
		awaiting(`sudo nodectl logs -u db | grep -o -m 1 "connecting with .redacted."`), "connecting with [redacted]")
}
