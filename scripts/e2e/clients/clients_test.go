//go:build full

// Package clients tries a node with the programs that administrators bring.
package clients

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/creack/pty"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

const (
	fetchAnsible = "../../ansible/fetch"
	// code-server is VS Code's server as its source has it. Microsoft's own build is in no package.
	fetchVSCode = "./testdata/vscode"
)

func TestMain(m *testing.M) { lab.Main(m, fetchAnsible, fetchVSCode) }

// A workstation reaches one node as "node", with the settings in its file sshConfig.
type workstation struct {
	*lab.Lab
	node      *lab.Node
	sshConfig string
}

func newWorkstation(t *testing.T) *workstation {
	l := lab.New(t)
	n := l.Add()
	w := &workstation{Lab: l, node: n, sshConfig: l.Dir + "/ssh-config"}
	l.Host("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", l.Dir+"/key")
	l.Write(w.sshConfig, "HostName "+n.Address+"\nUser core\nIdentityFile "+l.Dir+"/key\nUserKnownHostsFile "+l.Dir+"/known\n"+
		"StrictHostKeyChecking accept-new\nLogLevel ERROR\nSendEnv LANG LC_*\n")
	l.Check(os.Remove(n.Dir + "/etc/systemd/system/sshd.service")) // the lab masks it
	l.Write(n.Dir+"/etc/ssh/authorized_keys.d/core", l.Read(l.Dir+"/key.pub"))
	l.Write(n.Dir+"/etc/tmpfiles.d/systemd-nologin.conf", "") // and the unit that allows logins
	l.Boot()
	n.Await("", "systemctl is-active sshd")
	return w
}

func (w *workstation) ssh(script string) string {
	return strings.TrimSpace(w.Host("ssh", "-F", w.sshConfig, "node", script))
}

// install puts a directory of this host below the node's /opt.
func (w *workstation) install(dir, name string) {
	w.Host("sh", "-c", `cp -al "$0" "$1" 2>/dev/null || cp -aT "$0" "$1"`, dir, w.node.Dir+"/var/opt/"+name)
}

func TestAdministratorsClients(t *testing.T) {
	w := newWorkstation(t)
	w.Step("scp", w.copyToHome)
	w.Step("mosh", w.useMosh)
	w.Step("VS Code", w.startVSCode)
	w.Step("Ansible", w.runPlaybook)
}

func (w *workstation) copyToHome() {
	w.Host("scp", "-F", w.sshConfig, w.Dir+"/key.pub", "node:~core/copied")
	require.Equal(w.T, strings.TrimSpace(w.Read(w.Dir+"/key.pub")), w.ssh("cat copied"))
}

// useMosh brings the libraries that the image lacks, and uses the image's glibc. The client sends a locale of its own.
func (w *workstation) useMosh() {
	const bring = `mkdir "$0/mosh"; cp /usr/bin/mosh-server "$0/mosh"
		cp $(ldd /usr/bin/mosh-server | grep -oE '/\S*lib(protobuf|tinfo|utempter|nettle)\S*') "$0/mosh"`
	w.Host("sh", "-ec", bring, w.node.Dir+"/var/opt")
	for _, locale := range []string{"", "SetEnv=LANG=de_DE.UTF-8", "SetEnv=LC_CTYPE=UTF-8"} {
		ssh := "ssh -F " + w.sshConfig
		if locale != "" {
			ssh += " -o " + locale
		}
		ctx, cancel := context.WithTimeout(w.T.Context(), time.Minute)
		defer cancel()
		// The shell drops mosh's arguments, with which the server would fall back to the client's C.UTF-8.
		server := `sh -c 'LD_LIBRARY_PATH=/opt/mosh exec /opt/mosh/mosh-server new -c 8 -s -- sh -c "echo grüße \$((6 * 7)); read"'`
		mosh := exec.CommandContext(ctx, "mosh", "--experimental-remote-ip=remote", "--ssh="+ssh, "--server="+server, "node")
		mosh.Env = []string{"PATH=" + os.Getenv("PATH"), "TERM=xterm", "LANG=C.UTF-8"}
		terminal, err := pty.StartWithSize(mosh, &pty.Winsize{Rows: 24, Cols: 80})
		w.Check(err)
		var screen strings.Builder
		for output := bufio.NewReader(terminal); !strings.Contains(screen.String(), "grüße 42"); {
			next, err := output.ReadByte()
			require.NoError(w.T, err, "%s: %s", locale, &screen)
			screen.WriteByte(next)
		}
		_, err = terminal.WriteString("\r")
		w.Check(err)
		_, _ = io.Copy(io.Discard, terminal) // it fails when mosh exits
		w.Check(mosh.Wait())
		w.Check(terminal.Close())
	}
}

func (w *workstation) startVSCode() {
	w.install(strings.TrimSpace(w.Host(fetchVSCode)), "vscode")
	require.Equal(w.T, "checked", w.ssh(`sh "$(find /opt/vscode/ -name check-requirements.sh | head -n1)" 2>&1 && echo checked`))
	require.Contains(w.T, w.ssh(`server=$(find /opt/vscode/ -name server-main.js | head -n1)
		/opt/vscode/bin/node "$server" --host 127.0.0.1 --port 8000 --without-connection-token --accept-server-license-terms --telemetry-level off >log 2>&1 &
		curl -fsS --retry 120 --retry-connrefused --retry-delay 1 127.0.0.1:8000/; kill $!`), "workbench")
}

func (w *workstation) runPlaybook() {
	ansible := strings.TrimSpace(w.Host(fetchAnsible))
	w.install(ansible+"/python", "python")
	w.Host("sh", "-ec", `cd "$0"; mkdir site; echo page >site/index; chmod 664 site/index; touch site/left-out; ln -s index site/link; zip -qry site.zip site`, w.Dir)
	play := func() string {
		output, err := exec.Command("env", "HOME="+w.Dir, "LC_ALL=C.UTF-8", "ANSIBLE_TIMEOUT=120", ansible+"/control/bin/ansible-playbook", "-i", "node,", "--ssh-common-args=-F "+w.sshConfig,
			"-e", "ansible_python_interpreter=/opt/python/bin/python3 ansible_pipelining=true ansible_private_key_file="+w.Dir+"/key archive="+w.Dir+"/site.zip", "testdata/playbook.yaml").CombinedOutput()
		require.NoError(w.T, err, "%s", output)
		return string(output)
	}
	require.Contains(w.T, play(), "changed=3")
	require.Contains(w.T, play(), "changed=0")
	require.Equal(w.T, "index\nlink\nops 664", w.node.Run("ls /srv/site; stat -c '%U %a' /home/ops/index"))
	require.Contains(w.T, w.node.Run("ssh-keygen -y -P 'a passphrase' -f /home/ops/.ssh/id_ed25519"), "ssh-ed25519 ")
}
