package clustertest_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// setSecret is the command that sets a secret from standard input.
func setSecret(name, value string, options ...string) []string {
	return append([]string{"sh", "-c", `printf %s "$0" | nodectl secret set "$@"`, value, name}, options...)
}

// awaitFile waits until a file of a node has a content, or for "" until it is gone.
func awaitFile(t *testing.T, n *node, path, want string) {
	t.Helper()
	clustertest.Eventually(t, func() error {
		got, err := os.ReadFile(n.Root.Path(path))
		if string(got) != want || err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s on %s: got %q, %v; want %q", path, n.Name, got, err, want)
		}
		return nil
	})
}

func awaitSecret(t *testing.T, n *node, name, want string) {
	t.Helper()
	awaitFile(t, n, local.SecretsDir+"/"+name, want)
}

// filesWith returns the files of a node that contain one of the texts.
func filesWith(t *testing.T, n *node, texts ...string) (paths []string) {
	t.Helper()
	require.NoError(t, filepath.WalkDir(string(n.Root), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return nil //nolint:nilerr // temporary files come and go
		}
		data, _ := os.ReadFile(path)
		for _, text := range texts {
			if strings.Contains(string(data), text) {
				paths = append(paths, strings.TrimPrefix(path, string(n.Root)))
			}
		}
		return nil
	}))
	return paths
}

func TestSecrets(t *testing.T) {
	t.Parallel()
	const first, second = "first-value-of-it", "second-value-of-it"
	const secondInBase64 = "c2Vjb25kLXZhbHVlLW9mLWl0"
	c := clustertest.Start(t, 1, "--replicas", "1")
	replica, granted, claiming := c.Nodes[0], c.Add(), add(c)
	var restarts atomic.Int32
	granted.Systemctl = func(args []string) (string, bool) {
		if strings.Join(args, " ") == "try-restart db.service" {
			restarts.Add(1)
		}
		return "active", true
	}
	granted.PowerOn()
	granted.WriteFile("/etc/corebox/templates.d/db.tmpl", `password={{secret "db"}}`)
	granted.WriteFile("/etc/corebox/templates.d/db.conf", "DESTINATION=/run/db/db.conf\nMODE=0600\n")
	granted.MustRun("nodectl", "join", replica.MustRun("nodectl", "ticket", "--label", "role=db"))
	claiming.MustRun("nodectl", "join", replica.MustRun("nodectl", "ticket"), "--label", "role=db")

	output := replica.MustRun(setSecret("db", first, "--selector", "role=db", "--restart", "db.service", "--owner", "7:8")...)
	if output != "db: delivered to 1/1 nodes" || readFile(t, granted, local.SecretsDir+"/db") != first || restarts.Load() != 1 {
		t.Errorf("output %q, %d restarts", output, restarts.Load())
	}
	granted.MustRun("nodectl", "secret", "wait", "db")
	refused(t, claiming, "does not have the secret db", "nodectl", "secret", "wait", "db", "--timeout", "1ms")
	await(t, replica, "withheld from nodes that chose their own labels: n3", "nodectl", "secret", "list")
	awaitFile(t, granted, "/run/db/db.conf", "password="+first)

	// The settings stay, and the same value again restarts nothing.
	for range 2 {
		replica.MustRun(setSecret("db", second)...)
	}
	if got := granted.MustRun("stat", "-c", "%u:%g %a", "run/corebox/secrets/db"); got != "7:8 400" || restarts.Load() != 2 {
		t.Errorf("file %q, %d restarts", got, restarts.Load())
	}
	awaitFile(t, granted, "/run/db/db.conf", "password="+second)

	// A mistyped selector does not take the secret from its nodes.
	refused(t, replica, "would lose it", "nodectl", "secret", "set", "db", "--keep-value", "--selector", "role=bd")
	await(t, replica, "db role=db 1/1", "nodectl", "secret", "list")
	await(t, replica, "the value ends with a newline", "sh", "-c", "echo word | nodectl secret set echoed --selector role=none 2>&1")

	// Only operators see or change secrets, and no node labels itself.
	others := [][]string{{"env"}} // root on a watcher has the role node
	for _, role := range []string{"application", "reader"} {
		others = append(others, []string{"env", "NODECTL_CREDENTIALS=" + credentials(replica, role, role)})
	}
	for _, as := range others {
		for _, command := range [][]string{
			setSecret("db", "other"), setSecret("new", "other", "--all"), {"nodectl", "secret", "list"},
			{"nodectl", "secret", "delete", "db"}, {"nodectl", "label", "n3", "role=db"},
		} {
			refused(t, claiming, "needs the role operator", append(as[:len(as):len(as)], command...)...)
		}
	}
	shown := claiming.MustRun("kvctl", "get", "--prefix", "/") + granted.MustRun("nodectl", "render", "etc/corebox/templates.d/db.tmpl") +
		replica.MustRun("nodectl", "secret", "list", "-o", "json") + replica.MustRun("nodectl", "nodes", "-o", "json") + replica.Log("noded") + replica.Log("kvd")
	if strings.Contains(shown, second) || strings.Contains(shown, secondInBase64) || !strings.Contains(shown, "password=[secret db]") {
		t.Errorf("shown: %s", shown)
	}
	for n, want := range map[*node]string{granted: "[/run/corebox/secrets/db /run/db/db.conf] [/run/corebox/secrets.earlier/db]", claiming: "[] []"} {
		if got := fmt.Sprint(filesWith(t, n, second, secondInBase64), filesWith(t, n, first)); got != want {
			t.Errorf("files with the value, and with the earlier one, on %s: %s, want %s", n.Name, got, want)
		}
	}

	// A node gains and loses the secret with its label, and with its membership.
	replica.MustRun("nodectl", "label", "n3", "role=db")
	awaitSecret(t, claiming, "db", second)
	replica.MustRun("nodectl", "label", "n2", "role=web")
	awaitSecret(t, granted, "db", "")
	refused(t, replica, "n3: secrets: cannot write db: cannot find the owner nobody-here", "nodectl", "secret", "set", "db", "--keep-value", "--owner", "nobody-here")
	replica.MustRun("nodectl", "secret", "set", "db", "--keep-value", "--owner", "", "--all")
	awaitSecret(t, replica, "db", second)
	replica.MustRun("nodectl", "remove", "n3")
	awaitSecret(t, claiming, "db", "")
	replica.MustRun("nodectl", "secret", "delete", "db")
	awaitSecret(t, granted, "db", "")
	refused(t, replica, `no secret is named "db"`, "nodectl", "secret", "delete", "db")
}
