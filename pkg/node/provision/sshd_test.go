package provision

import "testing"

func TestSSHDConfig(t *testing.T) {
	dropIn := func(text string) string { return oneFile("/etc/ssh/sshd_config.d/a.conf", text) }
	const key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDtqJ7zOtqQtYqOo0CpvDXNlMhV3HeJDpjrASKGLWdop"
	const ops = "passwd: {users: [{name: ops, ssh_authorized_keys: ['" + key + "']}]}\n"
	expectVerdicts(t, []verdict{
		{dropIn("PermitRootLogin no\nAllowUsers core\nHostKey /etc/ssh/ssh_host_ed25519_key"), ""},
		{dropIn("HostKey /var/lib/corebox/ssh/ssh_host_ecdsa_key"), ""},
		{ops + dropIn("AllowUsers ops"), ""},
		{oneFile("/etc/ssh/sshd_config.d/names/crew", "keeper"), ""},
		{oneFile("/etc/ssh/sshd_config.d/a.cfg", "Port 2222"), "nothing reads /etc/ssh/sshd_config.d/a.cfg"},
		{dropIn("PasswordAuthentication yes"), "it is always no"},
		{dropIn("PermitRootLgin no"), "error: a.conf:1: PermitRootLgin: unknown keyword"},
		{dropIn("KexAlgorithms diffie-hellman-group16-sha512"), "error: no supported algorithm is left"},
		{dropIn("MACs hmac-sha1"), "error: no supported algorithm is left"},
		{dropIn("HostKeyAlgorithms rsa-sha2-512"), "error: none of the host keys has"},
		{dropIn("RevokedKeys /etc/ssh/revoked"), "error: cannot read the revoked keys"},
		{dropIn("PubkeyAuthentication no"), "error: nobody could log in"},
		{dropIn("AllowUsers ops"), "error: nobody could log in"},
		{dropIn("AuthorizedKeysFile none"), "error: nobody could log in"},
		{ops + dropIn("AllowUsers ops\nPubkeyAcceptedAlgorithms rsa*"), "error: nobody could log in"},
		{`storage: {files: [{path: /etc/ssh/sshd_config, contents: {inline: "Include more"}}, {path: /etc/ssh/more, contents: {inline: "Port x"}}]}`,
			"error: /etc/ssh/more:1: Port"},
	})
}
