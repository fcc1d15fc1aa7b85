package provision

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/node/plan"
)

func (n *testNode) preview(group, config string) plan.Preview {
	n.t.Helper()
	defer n.unchanged()()
	p, err := n.PreviewGroup(n.t.Context(), GroupDocument{group, config, []byte(butane + config)})
	n.must(err)
	return p
}

func unitWith(fields string) string { return "systemd: {units: [{" + fields + "}]}\n" }

func TestGroupTakesOverAndGivesBack(t *testing.T) {
	const wanted = `name: a.service, contents: "[Service]\nExecStart=/usr/bin/sync\n[Install]\nWantedBy=multi-user.target", `
	const link = units + "multi-user.target.wants/a.service"
	for _, c := range []struct{ own, group, named, path, before, after string }{
		{oneFile("/srv/a", "one"), oneFile("/var/srv/a", "two"), "/var/srv/a", "/var/srv/a", "<one>", "<two>"},
		{oneFile("/etc/a", "one"), "storage: {files: [{path: /etc/a, mode: 0600}]}", "/etc/a", "/etc/a", "0644 0:0 <one>", "0600 0:0 <one>"},
		{oneFile("/etc/a", "one"), "storage: {links: [{path: /etc/a, target: b}]}", "/etc/a", "/etc/a", "<one>", "symlink"},
		{"storage: {links: [{path: /etc/a, target: b}]}", oneFile("/etc/a", "two"), "/etc/a", "/etc/a", "symlink", "<two>"},
		{"storage: {directories: [{path: /etc/d, mode: 0700}]}", "storage: {directories: [{path: /etc/d, mode: 0750}]}", "/etc/d", "/etc/d", "0700", "0750"},
		{unitWith("name: a.service, contents: '[Unit]'"), unitWith("name: a.service, mask: true"), units + "a.service", units + "a.service", "[Unit]", "/dev/null"},
		{unitWith(wanted + "enabled: true"), unitWith(wanted + "enabled: false"), "the enablement of a.service", link, "symlink", "absent"},
		{unitWith(wanted + "enabled: false"), unitWith(wanted + "enabled: true"), "the enablement of a.service", link, "absent", "symlink"},
		{unitWith(wanted + "enabled: true"), unitWith("name: a.service, enabled: false"), "the enablement of a.service", link, "symlink", "absent"},
		{unitWith(wanted + "enabled: false"), unitWith("name: a.service, enabled: true"), "the enablement of a.service", link, "absent", "symlink"},
		{unitWith("name: kvd.service, mask: true"), unitWith("name: kvd.service, enabled: true"), "the enablement of kvd.service", units + "kvd.service", "/dev/null", "absent"},
		{coreWith("a", "shell: /bin/sh"), coreWith("b", "shell: /bin/bash"), "the shell of user core", "/etc/passwd", "core:/bin/sh", "core:/bin/bash"},
		{coreWith("own", ""), fmt.Sprintf("storage: {files: [{path: %score, overwrite: true, contents: {inline: %q}}]}", keys, publicKey+" group\n"),
			keys + "core", keys + "core", "<" + publicKey + " own\n>", "<" + publicKey + " group\n>"},
	} {
		t.Run(c.named, func(t *testing.T) {
			n := groupNode(t, c.own)
			assert.Contains(t, n.preview("web", c.group).TakenOver, c.named)
			n.must(n.setGroups("web", c.group))
			n.expect(c.path, c.after)
			assert.Empty(t, n.preview("web", c.group+"\n# again").TakenOver)

			n.must(n.apply(butane+c.own, 0))
			n.expect(c.path, c.after)
			assert.Contains(t, n.log.String(), "group web has taken over")
			assert.Empty(t, n.driftOf("web"))

			n.must(n.setGroups("web", ""))
			n.expect(c.path, c.before)
		})
	}
}

func TestGroupDisablesAContainerOfTheOwnConfig(t *testing.T) {
	const link = units + "multi-user.target.wants/a.service"
	n := groupNode(t, oneFile("/etc/containers/systemd/a.container", "[Container]\nImage=busybox\n[Install]\nWantedBy=multi-user.target\n"))
	n.must(os.Remove(n.path("/usr/bin/box"))) // so that nothing is pulled
	n.must(n.setGroups("web", unitWith("name: a.service, enabled: false")))
	n.expect(link, "/dev/null")
	n.ran(" stop -- a.service")
	n.must(n.setGroups("web", ""))
	n.expect(link, "absent")
}

func TestGroupEditsTheConfigThatTheNodeBootedWith(t *testing.T) {
	config := func(word, shell string) string { return oneFile("/etc/a", word) + coreWith("a", "shell: "+shell) }
	n := groupNode(t, config("one", "/bin/sh"))
	assert.Empty(t, n.preview("web", config("one", "/bin/sh")).TakenOver)
	n.must(n.setGroups("web", config("one", "/bin/sh"), "log", appended("/etc/a", "+log")))
	n.must(n.setGroups("web", config("two", "/bin/bash")))
	n.expect("/etc/a", "<two+log>")
	n.fails(n.apply(butane+config("other", "/bin/sh"), 0), "conflict: group web sets /etc/a")

	// The own config catches up, so that is what returns.
	n.must(n.apply(butane+config("two", "/bin/bash"), 0))
	n.must(n.setGroups("web", config("three", "/usr/bin/sh")))
	assert.Equal(t, []string{"/etc/a"}, n.preview("web", "").GivenBack)
	n.must(n.setGroups("web", ""))
	n.expect("/etc/a", "<two+log>", "/etc/passwd", "core:/bin/bash")

	// What the own config drops meanwhile does not return.
	n.must(n.setGroups("web", oneFile("/etc/a", "four"), "log", ""))
	n.must(n.apply(butane+coreWith("a", ""), 0))
	n.expect("/etc/a", "<four>")
	n.must(n.setGroups("web", ""))
	n.expect("/etc/a", "absent")
}

func TestWhatAGroupCannotTakeOverIsForeseen(t *testing.T) {
	n := groupNode(t, oneFile("/etc/a", "one"))
	config := oneFile("/etc/a/b", "two")
	assert.Contains(t, n.preview("web", config).Refusal, "conflict: the node's own config")
	n.fails(n.setGroups("web", config), "conflict: the node's own config")
}

func TestGroupTakesOverOnlyTheMode(t *testing.T) {
	mode := func(mode string) string { return "storage: {files: [{path: /etc/a, mode: " + mode + "}]}" }
	n := groupNode(t, oneFile("/etc/a", "one"))
	n.must(n.setGroups("log", appended("/etc/a", "+log"), "web", mode("0600"), "db", mode("0600")))
	n.expect("/etc/a", "0600", "/etc/a", "<one+log>")
	n.fails(n.setGroups("db", mode("0640")), "conflict: group web")
	n.must(n.setGroups("db", ""))
	n.expect("/etc/a", "0600")

	n.replace("/etc/a", "one", "by hand")
	assert.NotEmpty(t, n.driftOf("web"))
	n.must(n.setGroups("web", mode("0600")))
	n.expect("/etc/a", "0600", "/etc/a", "<one+log>")
	n.must(n.setGroups("web", mode("0644")))
	n.expect("/etc/a", "0644", "/etc/a", "<one+log>")
	assert.Empty(t, n.driftOf("web"))
}

func TestALargeFileThatAGroupRepeatsIsNotRecorded(t *testing.T) {
	large := strings.Repeat("x", 1<<20+1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, large) }))
	defer server.Close()
	download := "storage: {files: [{path: /etc/a, contents: {source: '" + server.URL + "'}}]}"
	n := groupNode(t, download)
	n.must(n.setGroups("web", download))
	assert.Less(t, len(n.describe(groupsFile)), 10000)
	n.must(n.setGroups("web", oneFile("/etc/a", "small")))
	n.expect("/etc/a", "<small>")
	n.must(n.setGroups("web", ""))
	assert.True(t, strings.Contains(n.describe("/etc/a"), large))
}

func TestDeletingTheLastWayInIsRefused(t *testing.T) {
	n := groupNode(t, coreWith("owner", ""))
	n.must(n.setGroups("web", coreWith("owner", "")))
	n.must(n.apply(butane, 0))
	assert.Contains(t, n.preview("web", "").Refusal, "no administrator could log in")
	n.fails(n.setGroups("web", ""), "no administrator could log in")
	n.expect(keys+"core", publicKey)
}

// TestTakeoversInAnyOrder changes one file of the node's own config in every way. A turn is confirmed or reverted, and
// the own config may be applied again in between. The file then depends only on the present configs.
func TestTakeoversInAnyOrder(t *testing.T) {
	own := oneFile("/etc/a", "own")
	forms := []struct{ config, want string }{
		{"", "file 0644 0:0 <own"},
		{own, "file 0644 0:0 <own"},
		{oneFile("/etc/a", "web"), "file 0644 0:0 <web"},
		{"storage: {files: [{path: /etc/a, mode: 0600}]}", "file 0600 0:0 <own"},
		{"storage: {files: [{path: /etc/a, mode: 0644}]}", "file 0644 0:0 <own"},
		{"storage: {files: [{path: /etc/a, user: {id: 7}, append: [{inline: +web}]}]}", "file 0644 7:0 <own+web"},
		{appended("/etc/a", "+web"), "file 0644 0:0 <own+web"},
	}
	n, random, present := groupNode(t, own), rand.New(rand.NewPCG(1, 2)), forms[0]
	for range 150 {
		next, earlier := forms[random.IntN(len(forms))], present
		trial := trialOf("web", next.config)
		n.must(n.TryGroups(t.Context(), trial))
		if random.IntN(4) == 0 {
			_, err := n.RevertGroups(errors.New("it has failed"))
			n.must(err)
		} else {
			n.must(n.ConfirmGroups(trial.ID))
			present = next
		}
		if random.IntN(4) == 0 {
			n.must(n.apply(butane+own, 0))
		}
		require.Equal(t, present.want+">", n.describe("/etc/a"), "from %q to %q", earlier.config, next.config)
		require.Empty(t, n.driftOf("web"), "from %q to %q", earlier.config, next.config)
	}
}
