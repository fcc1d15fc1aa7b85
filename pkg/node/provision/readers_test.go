package provision

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// readerConfig has a file, a script that names /etc/indirect.conf, and a service with some settings.
func readerConfig(file, word, unit, settings string) string {
	if strings.HasSuffix(unit, ".container") {
		return fmt.Sprintf("storage: {files: [{path: %s, contents: {inline: %s}}, {path: /etc/containers/systemd/%s, contents: {inline: %q}}]}\n",
			file, word, unit, "[Container]\nImage=busybox\n"+settings)
	}
	const script = `{path: /opt/bin/run, mode: 0755, contents: {inline: "#!/bin/sh\n# /etc/comment.conf\n. /etc/indirect.conf\n"}}`
	return fmt.Sprintf("storage: {files: [{path: %s, mode: 0755, contents: {inline: %s}}, %s]}\n", file, word, script) +
		unitWith(fmt.Sprintf("name: %q, enabled: %t, contents: %q", unit, !strings.Contains(unit, "@"), "[Service]\n"+settings+"\n[Install]\nWantedBy=multi-user.target"))
}

func TestChangedFileReachesItsReaders(t *testing.T) {
	const start, restart, reload = "ExecStart=/usr/bin/sync\n", "--no-block try-restart -- a.service", "systemctl try-reload-or-restart -- a.service"
	for _, c := range []struct{ file, unit, settings, command string }{
		{"/etc/a.env", "a.service", start + "EnvironmentFile=-/etc/a.env\nExecReload=/usr/bin/sync /etc/a.env", restart},
		{"/srv/a.conf", "a.service", "ExecStart=/usr/bin/env --config=/srv/a.conf\nExecReload=/usr/bin/sync", restart},
		{"/etc/a.conf", "a.service", "ExecStart=/usr/bin/env /etc/a.conf\nExecReload=/usr/bin/env -t /etc/a.conf", reload},
		{"/etc/a/b.conf", "a.service", start + "X-ReloadOn=/etc/a", reload},
		{"/etc/a.conf", "a.service", start + "X-RestartOn=/etc/a.conf", restart},
		{"/etc/a/b.conf", "a.service", start + "ConfigurationDirectory=a", restart},
		{"/etc/a/b/c.conf", "a.service", "ExecStart=/usr/bin/docker run -v /etc/a:/data:ro busybox", restart},
		{"/etc/indirect.conf", "a.service", "ExecStart=/opt/bin/run", restart},
		{"/etc/a.conf", "a.service", "Type=oneshot\nExecStart=/usr/bin/env /etc/a.conf", "--no-block start -- a.service"},
		{"/etc/a/x.env", "a@.service", start + "EnvironmentFile=/etc/a/%i.env", "try-restart -- a@x.service"},
		{"/etc/a.conf", "a.container", "Volume=/etc/a.conf:/a.conf:ro", restart},
		{"/etc/containers/systemd/a.env", "a.container", "EnvironmentFile=a.env", restart},
		{"/etc/a.conf", "a.container", "Volume=/etc/a.conf:/a\n[Service]\nType=oneshot\n[Install]\nWantedBy=multi-user.target", "--no-block start -- a.service"},
		{"/etc/a/b.conf", "a.container", "WorkingDir=/etc/a\nExec=cat /etc/a/b.conf", ""},
		{"/etc/comment.conf", "a.service", "ExecStart=/opt/bin/run", ""},
		{"/etc/a.conf", "a.service", "ExecStart=/usr/bin/docker run -v /:/host -v /etc:/e -v /srv/b:/etc/a.conf busybox /etc/a.config", ""},
	} {
		t.Run(c.settings, func(t *testing.T) {
			n := groupNode(t, "")
			n.must(os.Remove(n.path("/usr/bin/box"))) // so that nothing is pulled
			first := n.preview("web", readerConfig(c.file, "one", c.unit, c.settings))
			assert.Empty(t, first.Reads)
			assert.Empty(t, first.Unread)
			n.must(n.setGroups("web", readerConfig(c.file, "one", c.unit, c.settings)))
			n.commands.Reset()
			if strings.Contains(c.unit, "@") {
				n.runs("a@x.service")
			}
			next := readerConfig(c.file, "two", c.unit, c.settings)
			p := n.preview("web", next)
			n.must(n.setGroups("web", next))
			if c.command == "" {
				assert.Equal(t, []string{c.file}, p.Unread)
				assert.NotContains(t, n.commands.String(), "a.service")
				return
			}
			assert.Len(t, p.Reads, 1)
			assert.Empty(t, p.Unread)
			n.ran(c.command)
		})
	}
}

func TestTurnJudgesTheReaderOfAFile(t *testing.T) {
	config := func(word string) string {
		return readerConfig("/etc/a.env", word, "a.service", "ExecStart=/usr/bin/sync\nEnvironmentFile=/etc/a.env")
	}
	n := groupNode(t, "")
	n.must(n.setGroups("web", config("good")))
	assert.Equal(t, []plan.Read{{Unit: "a.service", Verb: change.Restart, Path: "/etc/a.env"}}, n.preview("web", config("bad")).Reads)
	n.unitStates("ActiveState=active", "ActiveState=active", "ActiveState=failed Result=exit-code")
	n.commands.Reset()
	n.fails(n.setGroups("web", config("bad")), "a.service failed")
	n.expect("/etc/a.env", "<good>")
	assert.Regexp(t, "(?s)try-restart -- a.service.* start -- a.service", n.commands.String(), "the revert starts it again")
}

func TestFailedReloadFailsTheTurn(t *testing.T) {
	config := func(word string) string {
		return readerConfig("/etc/a.conf", word, "a.service", "ExecStart=/usr/bin/sync\nX-ReloadOn=/etc/a.conf")
	}
	n := groupNode(t, "")
	n.must(n.setGroups("web", config("good")))
	n.Run = func(command ...string) error {
		if slices.Contains(command, "try-reload-or-restart") && !slices.Contains(command, "--no-block") {
			return errors.New("the reload has failed")
		}
		return nil
	}
	n.fails(n.setGroups("web", config("bad")), "the reload has failed")
	n.expect("/etc/a.conf", "<good>")
}

func TestOwnConfigRestartsReadersToo(t *testing.T) {
	config := func(word string) string {
		return readerConfig("/etc/a.env", word, "a.service", "ExecStart=/usr/bin/sync\nEnvironmentFile=/etc/a.env")
	}
	n := groupNode(t, config("one"))
	n.must(n.apply(butane+config("two"), 0))
	n.ran("try-restart -- a.service")
}

func TestChangedFileLeavesSomeReadersAlone(t *testing.T) {
	const job = "[Service]\nType=oneshot\nEnvironmentFile=/etc/a.env\nExecStart=/usr/bin/sync\n"
	const atBoot = "[Install]\nWantedBy=multi-user.target"
	enabled := func(contents string) string {
		return unitWith(fmt.Sprintf("name: a.service, enabled: true, contents: %q", contents))
	}
	for name, c := range map[string]struct{ own, group string }{
		"a job of the shutdown":   {group: enabled(job + "[Install]\nWantedBy=shutdown.target")},
		"a job of a timer":        {group: enabled(job)},
		"a job that is disabled":  {own: enabled(job + atBoot), group: unitWith("name: a.service, enabled: false")},
		"a unit that refuses it":  {group: enabled("[Unit]\nRefuseManualStop=yes\n" + job + "Type=simple\n" + atBoot)},
		"a job that refuses that": {own: enabled("[Unit]\nRefuseManualStart=true\n" + job + atBoot)},
	} {
		t.Run(name, func(t *testing.T) {
			n := groupNode(t, c.own)
			n.must(n.setGroups("web", oneFile("/etc/a.env", "one")+c.group))
			n.commands.Reset()
			next := oneFile("/etc/a.env", "two") + c.group
			assert.Equal(t, []plan.Read{{Unit: "a.service", Verb: change.Wait, Path: "/etc/a.env"}}, n.preview("web", next).Reads)
			n.must(n.setGroups("web", next))
			assert.NotContains(t, n.commands.String(), "a.service")
		})
	}
}
