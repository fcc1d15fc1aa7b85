package sudoers

import (
	"math"
	"os"
	"syscall"
	"testing"
	"testing/fstest"
	"time"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/login/sudopolicy"
)

func TestAllows(t *testing.T) {
	const all = "ops ALL=(ALL) NOPASSWD:ALL\n"
	allows := func(name string, file *fstest.MapFile) bool {
		ops := sudopolicy.Person{User: account.User{Name: "ops", UID: math.MaxUint32, GID: math.MaxUint32}, InGroup: func(group string) bool { return group == "staff" }}
		return sudopolicy.Load(sudopolicy.Source{Root: fstest.MapFS{name: file}}).IsUnrestricted(sudopolicy.Caller{Person: ops, Now: time.Now()})
	}
	for text, want := range map[string]bool{
		all: true,
		"%staff\tALL = (ALL : ALL) NOPASSWD: ALL # why\r\n": true,
		"a, ops ALL=NOPASSWD: \\\n ALL":                     true,
		"#" + all:                                           false,
		"dev" + all:                                         false,
		"%" + all:                                           false,
		"ALL,!" + all:                                       false,
		"ops ALL=(ALL) ALL":                                 false,
		"ops ALL=(www) NOPASSWD: ALL":                       false,
		"ops other=(ALL) NOPASSWD: ALL":                     false,
		"ops ALL=(ALL) NOPASSWD: /usr/bin/id":               false,
		"ops ALL=(ALL) NOPASSWD: ALL, !/usr/bin/sh":         false,
		all + "%staff ALL=(ALL) !ALL":                       false,
	} {
		if got := allows("etc/sudoers.d/ops", &fstest.MapFile{Data: []byte(text)}); got != want {
			t.Errorf("%q: %v", text, got)
		}
	}
	if allows("etc/sudoers.d/ops.bak", &fstest.MapFile{Data: []byte(all)}) || allows("etc/sudoers", &fstest.MapFile{Data: []byte(all), Mode: 0o666}) {
		t.Error("a backup or a world-writable file counts")
	}
	if allows("etc/sudoers", &fstest.MapFile{Data: []byte(all), Sys: &syscall.Stat_t{Uid: uint32(os.Geteuid() + 1)}}) {
		t.Error("another user's file counts")
	}
}

func TestParseKeepsWhatIsNoComment(t *testing.T) {
	rules, unused := Parse("# 1\n#included\n#includedir /etc/sudoers.d\n#include /etc/more\n#1000 ALL=(ALL) NOPASSWD: ALL # why\n")
	if len(rules) != 1 || rules[0].Full || rules[0].Subjects[0] != "#1000" || len(unused) != 1 || unused[0] != "@include /etc/more" {
		t.Errorf("%+v, %q", rules, unused)
	}
}
