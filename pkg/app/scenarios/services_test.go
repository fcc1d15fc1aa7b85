//go:build full

package scenarios_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// setFiles rolls out a config that has these files.
func (n *node) setFiles(files map[string]string, options string, want ...string) {
	n.t.Helper()
	config := "variant: fcos\nversion: 1.5.0\nstorage:\n  files:\n"
	for _, path := range slices.Sorted(maps.Keys(files)) {
		config += fmt.Sprintf("  - path: %s\n    contents: {inline: %q}\n", path, files[path])
	}
	n.WriteFile("/files.bu", config)
	n.group("set web -f files.bu --settle 0s "+options, want...)
}

func (n *node) awaitServices(name string, want int) {
	n.t.Helper()
	clustertest.Eventually(n.t, func() error {
		output, err := n.Run("nodectl", "services", name)
		if err != nil || strings.Count(output, "/tcp") != want {
			return fmt.Errorf("want %d instances of %s: %v\n%s", want, name, err, output)
		}
		return nil
	})
}

func TestRolloutIsGatedOnServicesAndTemplates(t *testing.T) {
	t.Parallel()
	_, nodes := startCluster(t, 2)
	a, b := nodes[0], nodes[1]
	const service, template = "/etc/corebox/services.d/web.conf", "/etc/corebox/templates.d/proxy"
	for _, n := range nodes {
		// The node's own service passes while the group's file says so. Its next regular check is an hour away.
		n.WriteFile("/etc/corebox/services.d/own.conf", "PORT=81\nINTERVAL=1h\nCHECK=exec ! grep -qs broken etc/own.cfg\n")
		n.WriteFile("/etc/corebox/services.d/sick.conf", "PORT=82\nCHECK=exec false\n")
	}
	a.awaitServices("own", 2)
	good := map[string]string{service: "PORT=80\nCHECK=exec true\n", template + ".conf": "DESTINATION=/proxy.cfg\n", template + ".tmpl": "{{self}}"}
	a.setFiles(good, "--timeout 2m", "revision 1 is on 2 of 2 nodes") // although sick fails, as it did before

	for _, fault := range []struct{ path, text, reason string }{
		{service, "PORT=80\nCHECK=exec false\n", "service web fails its check: exit status 1"},
		{"/etc/own.cfg", "broken", "service own fails its check"},
		{template + ".tmpl", `{{key "/missing"}}`, `the key "/missing" does not exist`},
		{"/etc/corebox/noded.conf", "METRICS_LISTEN=192.0.2.1:9111\n", "cannot assign requested address"},
	} {
		files := maps.Clone(good)
		files[fault.path] = fault.text
		a.setFiles(files, "--timeout 10s", "exit status 1", "halted, because n1 failed", fault.reason, "revision 1 is on 2 of 2 nodes")
	}
	a.awaitServices("web", 2)
	if log := b.Log("noded"); strings.Count(log, "config applied") != 1 || strings.Contains(log, "config not applied") {
		t.Errorf("a bad revision reached the second node:\n%s", log)
	}
	a.group("delete web --timeout 2m", "no node has its config")
	a.awaitServices("web", 0)
}

func TestTurnDrainsTheServicesOfItsUnits(t *testing.T) {
	t.Parallel()
	_, nodes := startCluster(t, 2)
	a, b := nodes[0], nodes[1]
	a.set("one", "")
	for _, n := range nodes {
		n.WriteFile("/etc/corebox/services.d/web.conf", "PORT=80\nCHECK=none\nUNIT=web.service\nTIMEOUT=1m\nDRAIN=100ms\n")
		n.WriteFile("/etc/corebox/services.d/db.conf", "PORT=81\nCHECK=none\nUNIT=db.service\nTIMEOUT=1m\n")
	}
	a.WriteFile("/etc/corebox/services.d/sole.conf", "PORT=82\nCHECK=none\nUNIT=web.service\nTIMEOUT=1m\n")
	a.awaitServices("web", 2)
	a.awaitServices("db", 2)
	a.awaitServices("sole", 1)

	atRestart := make(chan string, 1)
	a.Systemctl = func(args []string) (string, bool) {
		if slices.Contains(args, "try-restart") && len(atRestart) == 0 {
			output, err := a.Run("nodectl", "services")
			atRestart <- fmt.Sprint(strings.Fields(output), err)
		}
		return a.systemctl(args)
	}
	a.set("two", "", "revision 2 is on 2 of 2 nodes")
	listed := <-atRestart
	for instance, want := range map[string]bool{"web n1": false, "web n2": true, "db n1": true, "sole n1": true} {
		if strings.Contains(listed, instance) != want {
			t.Errorf("when n1 restarted its unit, %s should be listed: %v; got %s", instance, want, listed)
		}
	}
	if output := a.MustRun("nodectl", "services", "web"); strings.Count(output, "/tcp") != 2 {
		t.Errorf("the rollout ended before the services were back:\n%s", output)
	}
	a.set("broken", "", "exit status 1")
	b.awaitServices("web", 2)
}
