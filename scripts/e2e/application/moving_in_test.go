//go:build full

package application

import (
	"bufio"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"
)

// A newcomer has WordPress on an old host, and its Compose file on the workstation.
type newcomer struct {
	*owner
	old      oldHost
	viaProxy *http.Client
}

// What the old host has, apart from the contents of its volumes.
const (
	oldInventory = "docker ps -aq --no-trunc | sort; docker volume ls -q; docker image ls -q | sort; ls -A blog"
	oldRunning   = "docker ps --format '{{.Names}}' | grep blog | sort | xargs"
	allRunning   = "blog-db-1 blog-tool-1 blog-wordpress-1"
)

func newNewcomer(t *testing.T) newcomer {
	o := newPlainOperator(t, 1)
	n := newcomer{owner: &owner{operator: o, name: "blog", dir: o.Dir + "/blog"}, viaProxy: o.startHTTPS(), old: o.startOldHost()}
	n.app = wordpress{n.owner}
	n.app.pushImages()
	n.push("registry.test/busybox:1", n.layer(nil), v1.Config{})
	n.PointDNS("first.test", oldAddress)
	n.Write(n.dir+"/compose.yaml", n.Read("testdata/moving.yaml"))
	n.Write(n.dir+"/tool.conf", "a setting")
	n.Write(n.dir+"/state.json", "{}")
	n.Host("sh", "-c", `tar -c -C "$0" blog | "$0/bin/ssh" -q "$1" tar -x`, n.Dir, oldLogin)
	n.old.run(`cd blog; mkdir tool; printf 'FROM registry.test/busybox:1\nRUN echo there >/built\n' >tool/Dockerfile`)
	n.old.run("cd blog; DOCKER_BUILDKIT=0 docker compose up -d --quiet-pull")
	n.old.run("docker exec blog-tool-1 sh -c 'echo private >/reports/1; chown 70:71 /reports/1; chmod 600 /reports/1'")
	n.push("wordpress:old", n.layer(nil), v1.Config{}) // the tag has moved since
	n.awaitOld()
	n.app.setUp()
	n.titles = append(n.titles, n.publish())
	return n
}

// awaitOld has the browser visit the old host from now on.
func (n newcomer) awaitOld() {
	n.browser = &http.Client{Transport: n.old}
	n.old.await(allRunning, oldRunning)
	n.Await("the old site responds", func() error {
		_, err := get(n.browser, wordpressURL+"wp-admin/install.php")
		return err
	})
}

// requireNotes also publishes another.
func (n newcomer) requireNotes() {
	files := n.app.published()
	for _, title := range n.titles {
		require.Contains(n.T, files, title)
		require.Contains(n.T, n.visit(files[title]), title)
	}
	for _, title := range n.lost {
		require.NotContains(n.T, files, title)
	}
	n.titles = append(n.titles, n.publish())
}

// signalAt moves in until the command has printed a text, and then sends it a signal. It returns the rest of the output.
func (n newcomer) signalAt(text string, signal syscall.Signal, before func()) string {
	cmd := n.commandIn(n.dir, "appctl", "deploy", "--adopt", oldLogin, "--yes")
	output, err := cmd.StdoutPipe()
	n.Check(err)
	cmd.Stderr, cmd.SysProcAttr = cmd.Stdout, &syscall.SysProcAttr{Setpgid: true}
	n.Check(cmd.Start())
	lines := bufio.NewScanner(output)
	for !strings.Contains(lines.Text(), text) {
		require.True(n.T, lines.Scan(), "the command has ended before %q", text)
		n.T.Log(lines.Text())
	}
	before()
	n.Check(syscall.Kill(-cmd.Process.Pid, signal)) // as a terminal does, so ssh gets it too
	var rest []string
	for lines.Scan() {
		rest = append(rest, lines.Text())
	}
	require.Error(n.T, cmd.Wait())
	n.T.Log(strings.Join(rest, "\n"))
	return strings.Join(rest, "\n")
}

func TestMovingIn(t *testing.T) {
	n := newNewcomer(t)
	node, moveIn := n.Nodes[0], []string{"deploy", "--adopt", oldLogin}
	with := func(options ...string) []string { return slices.Concat(moveIn, options) }
	inventory := n.old.run(oldInventory)
	requireOnlyOld := func() {
		n.awaitOld()
		n.requireNotes()
		require.Empty(n.T, n.starts(node))
		n.old.await(inventory, oldInventory)
	}

	n.Step("the plan", func() {
		plan := n.appctl(n.dir, with("--dry-run")...)
		for _, line := range []string{
			`the volume blog_wordpress of wordpress: [\d.]+M\n`, `the anonymous volume \w+ of db: [\d.]+M\n`, `/home/owner/blog/reports of tool: [\d.]+K\n`,
			"first.test is down until you have changed its DNS record", "stays stopped unless the move fails",
		} {
			require.Regexp(n.T, line, plan)
		}
		require.NotContains(n.T, plan, "has other values")
		require.Contains(n.T, n.failingAppctl(moveIn...), "add --yes")
		requireOnlyOld()
	})
	n.Step("mistakes", func() {
		file := n.Read(n.dir + "/compose.yaml")
		defer n.Write(n.dir+"/compose.yaml", file)
		for edit, want := range map[[2]string]string{
			{"mariadb:old", "mariadb:new"}:      "it runs the image mariadb:old",
			{"- ./reports:/reports", "- /work"}: "the project keeps no data there",
			{"./tool.conf", "./absent.conf"}:    "copy /home/owner/blog/tool.conf",
			{"./state.json", "./tool.conf"}:     "copy it into the project",
		} {
			n.Write(n.dir+"/compose.yaml", strings.Replace(file, edit[0], edit[1], 1))
			require.Contains(n.T, n.failingAppctl(with("--yes")...), want)
		}
		require.Contains(n.T, n.failingAppctl("deploy", "--adopt", oldLogin+"/shop"), "name one of blog")
		requireOnlyOld()
	})
	n.Step("a new copy that crashes, and one that does not answer", func() {
		for variable, want := range map[string]string{"TOOL=false": "has exited", "PASSWORD=wrong": "other values.*WORDPRESS_DB_PASSWORD.*responds with 500"} {
			n.Write(n.dir+"/.env", variable)
			require.Regexp(n.T, "(?s)"+want+".*the move has failed", n.failingAppctl(with("--yes", "--timeout", "30s")...))
			require.Equal(n.T, allRunning, n.old.run(oldRunning))
			requireOnlyOld()
		}
		n.Check(os.Remove(n.dir + "/.env"))
	})
	n.Step("an interrupt during the rollout", func() {
		require.Contains(n.T, n.signalAt("stored revision", syscall.SIGINT, func() { node.Await("", "docker exec blog-db-1 true") }), "the move has failed")
		requireOnlyOld()
	})
	n.Step("the workstation dies while the site stops", func() {
		n.signalAt("stopping the project", syscall.SIGKILL, func() { n.old.await("", "! docker exec blog-wordpress-1 true") })
		requireOnlyOld()
	})
	n.Step("a rehearsal", func() {
		require.Contains(n.T, n.appctl(n.dir, with("--rehearse", "--yes")...), "it is confined")
		require.Equal(n.T, allRunning, n.old.run(oldRunning))
		n.appctl(n.dir, "exec", "tool", "touch", "/reports/rehearsal")
		n.awaitOld()
		n.requireNotes()
	})
	n.Step("the move", func() {
		var output string
		n.Write(n.dir+"/reports/stale", "a copy from the old host")
		require.NotEmpty(n.T, n.underAllWrites(func() { output = n.appctl(n.dir, with("--yes")...) }))
		require.Equal(n.T, "unless-stopped", strings.TrimSpace(n.old.run("docker inspect -f '{{.HostConfig.RestartPolicy.Name}}' blog-wordpress-1")))
		require.NotContains(n.T, output, "it is confined")
		require.Contains(n.T, output, "is down until you point first.test at the proxy ("+node.Address+")")
		require.Empty(n.T, n.old.run(oldRunning))
		require.Equal(n.T, inventory, n.old.run(oldInventory))
		const images = "docker inspect -f '{{.Image}}' blog-db-1 blog-tool-1 blog-wordpress-1"
		require.Equal(n.T, n.old.run(images), node.Run(images))
		require.Equal(n.T, "70:71 600 /reports/1\n", n.appctl(n.dir, "exec", "tool", "sh", "-c", "stat -c '%u:%g %a %n' /reports/*"))
		require.Contains(n.T, node.Run("find /var/lib/corebox/compose/blog -name rehearsal"), ".replaced/rehearsal")
		n.PointDNS("first.test", node.Address)
		n.browser = n.viaProxy
		n.Await("the site has its certificate", func() error {
			_, err := get(n.browser, wordpressURL)
			return err
		})
		n.requireNotes()
		n.Write(n.dir+"/tool/Dockerfile", "FROM registry.test/busybox:1\n")
		n.appctl(n.dir, "deploy", "--build-on", node.Name, "--yes")
		n.requireNotes()
	})
	n.Step("the old host can still start it, and it does not move in twice", func() {
		n.old.run("cd blog; docker compose start")
		require.Contains(n.T, n.failingAppctl(with("--yes")...), "runs here already")
		n.requireNotes()
		n.titles, n.lost = n.titles[:len(n.titles)-3], slices.Clone(n.titles[len(n.titles)-3:])
		n.awaitOld()
		n.requireNotes()
	})
}

// underAllWrites publishes notes during a move, and returns the errors. Each note that was acknowledged must arrive.
func (n newcomer) underAllWrites(move func()) (failures []error) {
	moved, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for pace := time.Tick(100 * time.Millisecond); ; {
			title := n.newTitle()
			if err := n.app.publish(title); err != nil {
				failures = append(failures, err)
			} else {
				n.titles = append(n.titles, title)
			}
			select {
			case <-moved:
				return
			case <-pace:
			}
		}
	}()
	move()
	close(moved)
	<-done
	return failures
}
