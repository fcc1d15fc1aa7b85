package provision

import (
	"crypto/ed25519"
	"encoding/pem"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/node/source"
)

func TestCarriedSettings(t *testing.T) {
	const (
		hostKey, sshd = "/var/lib/corebox/ssh/ssh_host_ed25519_key", "/etc/ssh/sshd_config.d/90-install.conf"
		firewall      = "/etc/corebox/firewall.conf"
		config        = cloud + "write_files: [{path: " + firewall + ", content: allow all}, {path: /etc/note, content: text}]\nruncmd: [sync]"
	)
	key, err := ssh.MarshalPrivateKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), "")
	require.NoError(t, err)
	seed := source.Data{Keys: []string{publicKey}, Files: []source.File{
		{Path: hostKey, Text: string(pem.EncodeToMemory(key)), IsPrivate: true},
		{Path: "/var/lib/corebox/install-options", Text: "--disk=00", IsPrivate: true},
		{Path: sshd, Text: "Port 2222\nHostKey " + hostKey},
		{Path: firewall, Text: "allow tcp 2222\nallow deployed"},
		{Path: "/etc/fstab", Text: "UUID=da /srv ext4 nofail 0 0"},
	}}

	trial := newNode(t)
	trial.drive = seed
	trial.write(live.ESPDir+"/file", "")
	trial.must(trial.boot(config))
	trial.expect(hostKey, "0600", sshd, "Port 2222", firewall, "allow all")
	require.False(t, trial.exists("/etc/note") || trial.exists("/etc/fstab") || trial.exists(units+"runcmd.service"))
	require.Contains(t, trial.commands.String(), "nodectl firewall load")

	n := newNode(t)
	n.drive = seed
	n.must(n.boot(config))
	require.NotContains(t, n.log.String(), "warning: the platform")
	n.expect(firewall, "allow all", "/etc/note", "text")
	n.must(n.apply(butane, 0))
	n.expect(hostKey, "PRIVATE", sshd, "Port 2222", firewall, "allow deployed", "/etc/fstab", "UUID=da /srv")
}

func TestTheLiveSystemTriesWhatCouldLockTheOwnerOut(t *testing.T) {
	n := newNode(t)
	n.drive = source.Data{Keys: []string{publicKey}}
	n.write(live.ESPDir+"/file", "")
	n.must(n.boot(butane + `
storage: {files: [{path: /home/core/.ssh/authorized_keys, overwrite: true, contents: {inline: "# nobody"}}]}
systemd: {units: [{name: sshd.service, dropins: [{name: a.conf, contents: "[Service]\nPrivateNetwork=yes"}]}]}`))
	n.expect("/var/home/core/.ssh/authorized_keys", "# nobody", units+"sshd.service.d/a.conf", "PrivateNetwork")
}
