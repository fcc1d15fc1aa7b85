//go:build full

package application

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/creack/pty"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// unsavedProject has a backup that fails, because its image has no restic.
const unsavedProject = `x-corebox: {settle: 0s}
services:
  db:
    image: registry.test/busybox:1
    init: true
    command: [sleep, "9999"]
    volumes: ["data:/data"]
    x-corebox: {backup: {repository: /var/backups/db, password: hunter2-of-restic, schedule: "0 0 29 2 *"}}
volumes: {data: {}}
`

// onTerminal runs a command on a terminal on which some lines have been typed. It returns the screen, and then the error.
func (o *operator) onTerminal(cmd *exec.Cmd, typed string) string {
	screen, err := pty.Start(cmd)
	o.Check(err)
	_, err = screen.WriteString(typed)
	o.Check(err)
	shown, _ := io.ReadAll(screen) // it ends with EIO
	o.Check(screen.Close())
	text := strings.ReplaceAll(fmt.Sprint(string(shown), cmd.Wait()), "\r", "")
	o.T.Logf("%q:\n%s", cmd.Args[1:], text)
	return text
}

// installFromClone gives the workstation a prefix and a clone. Its make only sends the installed release, and its
// systemctl does nothing.
func (o *operator) installFromClone() {
	prefix := o.Dir + "/100% local"
	o.Write(prefix+"/share/corebox/clone", o.Dir+"/clone\n")
	o.Write(o.Dir+"/clone/Makefile", "")
	o.Host("install", "-D", o.binary, prefix+"/bin/corebox")
	o.Check(os.Symlink("corebox", prefix+"/bin/nodectl"))
	o.Check(disktest.MakeSlot(prefix+"/share/corebox/slot", "2"))
	o.binary = prefix + "/bin/corebox"
	for program, script := range map[string]string{
		"bin/make": `exec "${3#PREFIX=}/bin/nodectl" upgrade --now`, "bin/systemctl": "", "bin/loginctl": "", "clone/scripts/install-needs": "",
	} {
		o.Write(o.Dir+"/"+program, "#!/bin/sh\n"+script+"\n")
		o.Check(os.Chmod(o.Dir+"/"+program, 0o755))
	}
	o.Host("sh", "-ec", `cd "$0"; git init -q; git add -A; git -c user.name=Owner -c user.email=owner@example.org commit -qm Import
		git clone -q . ../origin; git remote add origin ../origin`, o.Dir+"/clone")
}

// TestTheOwnerHearsAndFixesArrive follows an owner who accepts what the installation offers.
func TestTheOwnerHearsAndFixesArrive(t *testing.T) {
	o := &operator{binary: need.Build(t) + "/corebox", site: newSite(lab.New(t))}
	o.useSSH()
	o.installFromClone()
	n := o.bootServer(o.addNode())
	messages := make(chan string, 100)
	listener, err := net.Listen("tcp", lab.Gateway+":0")
	o.Check(err)
	o.Serve(listener, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the test compares it
		messages <- string(body)
	}))
	timerDir := o.Dir + "/.config/corebox/upgrade-timers/node1"
	// asTimer lacks the owner's key.
	asTimer := func(args ...string) string {
		o.Check(os.Rename(o.Dir+"/key", o.Dir+"/key.locked"))
		defer func() { o.Check(os.Rename(o.Dir+"/key.locked", o.Dir+"/key")) }()
		cmd := o.commandIn(o.Dir, args...)
		cmd.Env = append(cmd.Env, "NODECTL_CONFIG="+timerDir, "NODECTL_CONTEXT=node1")
		output, err := cmd.CombinedOutput()
		o.T.Logf("%q:\n%s", args, output)
		return fmt.Sprint(string(output), err)
	}

	o.Step("--yes asks nothing, and the warning stands", func() {
		screen := o.onTerminal(o.command("install", "--yes", "root@"+n.Address), "")
		require.Regexp(o.T, "alerts: none yet.*\n<nil>$", screen)
		require.NoDirExists(o.T, timerDir)
		n.Await("cluster: warning: alerts: ", "sudo -u core nodectl problems")
		require.Contains(o.T, o.mustNodectl("nodes"), " healthy ")
	})
	o.Step("a terminal gets both offers", func() {
		o.mustNodectl("context", "use", "default")
		n.Run("touch /var/lib/corebox/install-unfinished")
		screen := o.onTerminal(o.command("install", "--new-cluster", "root@"+n.Address), "no-url\nhttp://"+listener.Addr().String()+"\n\n\n")
		require.Regexp(o.T, "(?s)expected a URL.*node1 has sent a test.*updates: each day at 18:00.*<nil>$", screen)
		require.NotContains(o.T, screen, "warning")
		require.Contains(o.T, <-messages, "TEST from node1")
		require.Contains(o.T, o.mustNodectl("problems"), "no problems")
		require.FileExists(o.T, o.Dir+"/.config/systemd/user/corebox-upgrade-node1.timer")
	})
	o.Step("the timer can upgrade, and do nothing else", func() {
		result := make(chan string, 1)
		go func() { result <- asTimer("nodectl", "upgrade-timer", "--run", timerDir) }()
		o.Await("the upgrade ends", func() error { // which also boots the node
			if len(result) == 0 {
				return errors.New("it is running")
			}
			return nil
		})
		require.Regexp(o.T, "node1: runs 2\n<nil>$", <-result)
		for _, command := range []string{"nodectl notify", "nodectl credentials more", "nodectl label node1 a=b", "nodectl ps"} {
			require.Contains(o.T, asTimer(strings.Fields(command)...), "permission denied", command)
		}
		require.Contains(o.T, asTimer("nodectl", "context", "add", "more", "core@"+n.Address), "Permission denied")
		require.Contains(o.T, n.Run("cat ~core/.ssh/authorized_keys"), `restrict,command="nodectl context dial-stdio" ssh-ed25519 `)
	})
	o.Step("appctl ends with a line about a failing backup", func() {
		o.push("registry.test/busybox:1", o.layer(nil), v1.Config{})
		o.push("restic/restic:0.20.0", o.layer(nil), v1.Config{})
		n.Run("mkdir -p /var/backups/db")
		o.Write(o.Dir+"/shop/compose.yaml", unsavedProject)
		o.appctl(o.Dir+"/shop", "deploy")
		appctl := func(line string) string {
			return o.onTerminal(o.commandIn(o.Dir+"/shop", strings.Fields("appctl "+line)...), "")
		}
		const reminder = "warning: the backup of shop/db is failing; see 'nodectl problems'\n"
		require.NotContains(o.T, appctl("ls")+appctl("backup"), reminder)
		n.Await("node1: backup shop/db", "nodectl problems")
		for line, result := range map[string]string{
			"ls": "<nil>", "logs": "<nil>", "history": "<nil>", "leftovers": "<nil>", "backups": "<nil>", "exec db true": "<nil>",
			"exec db false": "exit status 1", "status -p none": "exit status 1",
		} {
			require.Regexp(o.T, reminder+result+"$", appctl(line), line)
		}
		for _, line := range []string{"status", "deploy --yes", "restart --yes"} {
			require.Equal(o.T, 1, strings.Count(strings.ReplaceAll(appctl(line), "backup of shop/db", "backup shop/db"), "backup shop/db"), line)
		}
		require.NotContains(o.T, appctl("ls -o json")+o.appctl(o.Dir+"/shop", "ls"), reminder)
	})
	o.Step("the timer follows a rotation of the CA", func() {
		o.mustNodectl("ca", "rotate")
		require.NotRegexp(o.T, "upgrade-timer.*previous-ca", o.mustNodectl("credentials", "--list"))
		require.Regexp(o.T, "is up to date\n<nil>$", asTimer("nodectl", "upgrade-timer", "--run", timerDir))
	})
	o.Step("the timer ends", func() {
		o.mustNodectl("credentials", "--revoke", "upgrade-timer")
		o.Await("it is refused for good", func() error {
			if got := asTimer("nodectl", "upgrade-timer", "--run", timerDir); !strings.Contains(got, "was revoked") || !strings.HasSuffix(got, "exit status 1") {
				return fmt.Errorf("it says %s", got)
			}
			return nil
		})
		o.mustNodectl("upgrade-timer", "PULL=no")
		require.Regexp(o.T, "is up to date\n<nil>$", asTimer("nodectl", "upgrade-timer", "--run", timerDir))
		o.mustNodectl("upgrade-timer", "--off")
		require.NotContains(o.T, o.mustNodectl("credentials", "--list"), "upgrade")
		require.Empty(o.T, n.Run("cat ~core/.ssh/authorized_keys"))
		require.NoDirExists(o.T, timerDir)
	})
}
