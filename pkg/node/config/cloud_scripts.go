package config

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

const (
	scriptDir = "/var/lib/corebox/scripts"
	// cloudScriptDir has a directory for each frequency at which cloud-init runs programs.
	cloudScriptDir = "/var/lib/cloud/scripts"
)

// scripts are the programs that come beside the cloud-config in user data.
type scripts struct{ once, everyBoot []*node }

// runOnce marks the script as started before it runs, as cloud-init does: it may reboot.
const runOnce = `[Unit]
Description=Commands from the node's config
Wants=network-online.target
After=network-online.target
ConditionPathExists=!/var/lib/corebox/runcmd.started

[Service]
Type=exec
RemainAfterExit=yes
User=root
Environment=PATH=/usr/local/sbin:/usr/local/bin:/usr/bin:/opt/bin
ExecStartPre=/usr/bin/touch /var/lib/corebox/runcmd.started
ExecStartPre=/usr/bin/sync
ExecStart=/var/lib/corebox/runcmd

[Install]
WantedBy=multi-user.target
`

// runAtBoot ignores the exit status, as the boot does with cloud-init: commands that are meant
// for the first boot often fail at later ones, and must not make an update fall back.
const runAtBoot = `[Unit]
Description=Commands from the node's config, for every boot
Wants=network-online.target
After=network-online.target
Before=runcmd.service

[Service]
Type=oneshot
RemainAfterExit=yes
User=root
Environment=PATH=/usr/local/sbin:/usr/local/bin:/usr/bin:/opt/bin
ExecStart=-/var/lib/corebox/bootcmd
KillMode=process

[Install]
WantedBy=multi-user.target
`

// commands makes one script for every boot and one for the first, in cloud-init's order.
func (c cloud) commands(root *node, parts scripts) {
	everyBoot := slices.Concat(c.programs("boot", parts.everyBoot), c.lines(root.Get("bootcmd")), c.written("per-boot"))
	once := slices.Concat(c.written("per-once"), c.written("per-instance"), c.programs("part", parts.once), c.lines(root.Get("runcmd")))
	if state := root.Get("power_state"); state != nil {
		once = append(once, state.NewScalar(c.powerState(state)))
	}
	c.script("bootcmd", runAtBoot, everyBoot)
	c.script("runcmd", runOnce, once)
}

func (c cloud) script(name, unit string, lines []*node) {
	if len(lines) == 0 {
		return
	}
	file := addScript(c.out, lines[0], name, unit, "#!/bin/sh\n")
	for _, line := range lines {
		file.Append("append", inline(line, line.Text+"\n"))
		if strings.Contains(line.Text, "/etc/cloud/") { // virt-install turns cloud-init off there
			findOrAdd(c.out, "storage.directories", "path", line.NewScalar("/etc/cloud"))
		}
	}
}

func (c cloud) lines(commands *node) []*node {
	return lists.Map(c.Items(commands), func(command *document.Node) *node { return commands.NewScalar(c.command(command)) })
}

// command returns shell code: a string is that already, and a list is an argv.
func (c cloud) command(n *node) string {
	if n.Kind == document.Map {
		c.Errorf(n.At, "expected a command, found a mapping; quote a command that contains ': '")
		return ""
	}
	if n.Kind != document.List {
		return n.Value()
	}
	words := lists.Map(n.Children, func(word *document.Node) string { return shellQuote(c.Text(word)) })
	return strings.Join(words, " ")
}

func shellQuote(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }

// programs stores scripts, and returns the commands that run them.
func (c cloud) programs(prefix string, texts []*node) (lines []*node) {
	for _, text := range texts {
		c.scripts++
		name := fmt.Sprintf("%s/%s-%d", scriptDir, prefix, c.scripts)
		addFile(c.out, text, name, text.Text).Set("mode", text.NewScalar("0700"))
		lines = append(lines, text.NewScalar(name))
	}
	return lines
}

// written returns the commands that run what write_files puts into one of cloud-init's directories.
func (c cloud) written(frequency string) (lines []*node) {
	for _, file := range oneOrMore(c.out.Get("storage").Get("files")) {
		if name := file.Get("path"); path.Dir(name.Text) == cloudScriptDir+"/"+frequency {
			lines = append(lines, name.NewScalar(shellQuote(name.Text)))
		}
	}
	slices.SortFunc(lines, func(a, b *node) int { return strings.Compare(a.Text, b.Text) })
	return lines
}

// userScript translates user data that is a script.
func userScript(at document.Position, text string) *node {
	root := &node{At: at, Kind: document.Map}
	addScript(root, root, "runcmd", runOnce, text)
	return root
}

func addScript(root, from *node, name, unit, text string) *node {
	root.Append("systemd.units", from.NewMap().Set("name", from.NewScalar(name+".service")).
		Set("enabled", from.NewScalar("true")).Set("contents", from.NewScalar(unit)))
	return addFile(root, from, "/var/lib/corebox/"+name, text).Set("mode", from.NewScalar("0700"))
}
