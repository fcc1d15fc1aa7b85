package plan

import (
	"bytes"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/systemdconf"
)

// The permission bits of "others".
const (
	mayRead    = 0o4
	mayExecute = 0o1
)

// permits reports whether an entry's mode gives a user a permission. An unknown user has it.
func (p *planner) permits(user string, e change.Entry, permission uint32) bool {
	account := p.passwd.Find(user)
	if len(account) <= fieldGID || number(account[fieldID]) == 0 {
		return true
	}
	group := p.group.FindID(e.GID)
	isListed := group != nil && slices.Contains(members(group), user)
	isMember := e.GID == number(account[fieldGID]) || isListed
	switch {
	case e.UID == number(account[fieldID]):
		permission <<= 6
	case isMember:
		permission <<= 3
	}
	return e.Mode&permission != 0
}

// hasOwnRoot reports whether a service sees other files than the node does.
func hasOwnRoot(all systemdconf.Settings) bool {
	return slices.ContainsFunc(all, func(s systemdconf.Setting) bool {
		return slices.Contains([]string{"RootDirectory", "RootImage", "BindPaths", "BindReadOnlyPaths", "TemporaryFileSystem", "MountImages"}, s.Key)
	})
}

// lintServicePaths checks the programs, scripts and directory of a service that will be started.
func (p *planner) lintServicePaths(at position, all systemdconf.Settings) {
	if hasOwnRoot(all) {
		return
	}
	user := all.Last("Service", "User")
	if all.Last("Service", "Group")+all.Last("Service", "SupplementaryGroups") != "" {
		user = "" // permits knows only the account's own groups
	}
	for _, line := range slices.Concat(all.Values("Service", "ExecStartPre"), all.Values("Service", "ExecStart")) {
		prefix, program, args := systemdconf.Command(line)
		if strings.ContainsAny(prefix, "+!") {
			p.lintStart(at, program, "")
		} else {
			p.lintStart(at, program, user)
		}
		if isShell(program) && len(args) > 0 {
			program = args[0]
		}
		if !strings.Contains(prefix, "-") && p.neverExists(at, program) {
			p.Warnf(at, "the unit will fail: nothing provides %s", program)
		}
	}
	if dir := all.Last("Service", "WorkingDirectory"); p.neverExists(at, dir) {
		p.Warnf(at, "the unit will not start: nothing provides the WorkingDirectory= %s; add it to storage.directories", dir)
	}
}

// lintStart warns of a program of the config that a user cannot start.
func (p *planner) lintStart(at position, program, user string) {
	name, _ := p.resolveQuietly(program, true)
	_, set := p.origin[name]
	e := p.wanted[name]
	if !set || e.Kind != change.File || e.Mode&0o111 == 0 { // see lintExecutable
		return
	}
	isText := len(e.Data) > 0 && utf8.Valid(e.Data) && !bytes.ContainsRune(e.Data, 0)
	switch {
	case isText && !bytes.HasPrefix(e.Data, []byte("#!")):
		p.Warnf(at, "systemd cannot run %s: its very first line must be #!/bin/sh or the like", program)
	case !p.permits(user, e, mayExecute):
		p.Warnf(at, "the user %s may not run %s; give it mode 0755", user, program)
	}
}

// neverExists reports whether a writable path is absent, and nothing in the config could create it
// later: no other place names it, or a directory above it.
func (p *planner) neverExists(at position, given string) bool {
	name, ok := p.resolveQuietly(given, true)
	isLiteral := ok && !strings.ContainsAny(given, `$%\*`)
	if !isLiteral || !within(name, "/etc", "/var") || p.lookup(at, name).Kind != change.Absent {
		return false
	}
	if p.words == nil {
		p.words = p.countWords()
	}
	if p.words[unseenWord] > 0 || p.words[path.Base(given)] > 1 {
		return false
	}
	for _, spelling := range []string{path.Clean(given), name} {
		for dir := path.Dir(spelling); dir != "/"; dir = path.Dir(dir) {
			if p.words[dir] > 0 {
				return false
			}
		}
	}
	return true
}

// unseenWord stands for all that the check cannot read.
const unseenWord = "\x00"

// countWords counts the words in the config's files. A path counts as itself and as its last element.
func (p *planner) countWords() map[string]int {
	const maxText = 1 << 20
	words := map[string]int{}
	hasDisks := slices.ContainsFunc(p.config.Storage.Filesystems, func(f types.Filesystem) bool { return f.Path != nil })
	if hasDisks || p.Group != "" {
		words[unseenWord]++
	}
	for name := range p.origin {
		e := p.wanted[name]
		isText := len(e.Data) > 0 && len(e.Data) <= maxText && utf8.Valid(e.Data)
		isOpaque := e.Kind == change.File && !isText
		if isOpaque || within(name, "/etc/extensions") {
			words[unseenWord]++
			continue
		}
		for word := range strings.FieldsFuncSeq(string(e.Data), func(r rune) bool { return strings.ContainsRune(" \t\r\n\"'=:;,<>|&()", r) }) {
			word = path.Clean(strings.TrimLeft(word, "-+!@"))
			words[path.Base(word)]++
			if path.IsAbs(word) {
				words[word]++
			}
		}
	}
	return words
}
