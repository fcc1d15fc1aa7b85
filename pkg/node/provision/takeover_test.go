package provision

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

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
		{oneFile("/etc/a", "one"), "storage: {links: [{path: /etc/a, target: b}]}", "/etc/a", "/etc/a", "<one>", "symlink"},
		{"storage: {links: [{path: /etc/a, target: b}]}", oneFile("/etc/a", "two"), "/etc/a", "/etc/a", "symlink", "<two>"},
		{"storage: {directories: [{path: /etc/d, mode: 0700}]}", "storage: {directories: [{path: /etc/d, mode: 0750}]}", "/etc/d", "/etc/d", "0700", "0750"},
		{unitWith("name: a.service, contents: '[Unit]'"), unitWith("name: a.service, mask: true"), units + "a.service", units + "a.service", "[Unit]", "/dev/null"},
		{unitWith(wanted + "enabled: true"), unitWith(wanted + "enabled: false"), "the enablement of a.service", link, "symlink", "absent"},
		{unitWith(wanted + "enabled: false"), unitWith(wanted + "enabled: true"), "the enablement of a.service", link, "absent", "symlink"},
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
	for _, config := range []string{oneFile("/etc/a/b", "two"), "storage: {files: [{path: /etc/a, mode: 0600}]}"} {
		assert.Contains(t, n.preview("web", config).Refusal, "conflict: the node's own config")
		n.fails(n.setGroups("web", config), "conflict: the node's own config")
	}
}

func TestDeletingTheLastWayInIsRefused(t *testing.T) {
	n := groupNode(t, coreWith("owner", ""))
	n.must(n.setGroups("web", coreWith("owner", "")))
	n.must(n.apply(butane, 0))
	assert.Contains(t, n.preview("web", "").Refusal, "no administrator could log in")
	n.fails(n.setGroups("web", ""), "no administrator could log in")
	n.expect(keys+"core", publicKey)
}
