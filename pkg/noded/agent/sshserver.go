package agent

import (
	"io/fs"
	"os"
	"path"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
)

// sshServerOf describes the node's sshd. It leaves out what sshd cannot use either, and reports itself.
func sshServerOf(root local.Root) savedcluster.SSHServer {
	files := os.DirFS(string(root))
	config, _ := sshconfig.Load(sshconfig.Source{Root: files})
	keys, _ := config.Global().HostKeys(files)
	for _, name := range keys.Generated {
		text, _ := fs.ReadFile(files, path.Join("var/lib/corebox/ssh", name))
		keys.Private = append(keys.Private, text)
	}
	server := savedcluster.SSHServer{Ports: sshconfig.Ports(files)}
	for _, text := range keys.Private {
		if key, err := ssh.ParsePrivateKey(text); err == nil {
			server.HostKeys = append(server.HostKeys, ssh.FingerprintSHA256(key.PublicKey()))
		}
	}
	return server
}
