package plan

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/node/change"
)

func TestSharedPath(t *testing.T) {
	const path = "/etc/a"
	var absent change.Entry
	file := func(text string) change.Entry { return change.NewFile(0o644, text) }
	directory := func(mode uint32) change.Entry { return change.Entry{Kind: change.Directory, Mode: mode} }
	setter := func(e change.Entry) Record { return Record{Written: map[string]string{path: e.Fingerprint()}} }
	ownerOf := func(e, original change.Entry) Record {
		r := setter(e)
		r.Original = map[string]change.Entry{path: original}
		return r
	}
	appender := Record{Appended: map[string][]byte{path: []byte("+theirs")}}
	creator := Record{Created: []string{path}}
	const unchanged, conflict = "unchanged", "conflict"
	show := func(e change.Entry) string { return e.String() + " " + string(e.Data) }

	for name, c := range map[string]struct {
		path     sharedPath
		other    Record
		want     string
		original change.Entry
	}{
		"a path that nobody else uses": {
			path: sharedPath{sets: true, owns: true, wanted: file("ours")}, want: show(file("ours")),
		},
		"a second owner agrees, and inherits the original": {
			path:  sharedPath{sets: true, owns: true, actual: file("same"), alone: file("default"), wanted: file("same")},
			other: ownerOf(file("same"), file("default")), want: unchanged, original: file("default"),
		},
		"a second owner repairs drift": {
			path:  sharedPath{sets: true, owns: true, actual: file("edited"), wanted: file("same")},
			other: ownerOf(file("same"), absent), want: show(file("same")),
		},
		"a second owner disagrees": {
			path:  sharedPath{sets: true, owns: true, actual: file("theirs"), wanted: file("ours")},
			other: ownerOf(file("theirs"), absent), want: conflict,
		},
		"one of two owners leaves": {
			path: sharedPath{actual: file("same")}, other: ownerOf(file("same"), absent), want: unchanged,
		},
		"a new owner keeps what another appends": {
			path:  sharedPath{sets: true, owns: true, actual: file("default+theirs"), alone: file("default"), original: file("default"), wanted: file("ours")},
			other: appender, want: show(file("ours+theirs")), original: file("default"),
		},
		"the owner leaves, and the appended part stays": {
			path: sharedPath{actual: file("ours+theirs"), alone: file("ours")}, other: appender, want: show(file("+theirs")),
		},
		"the owner leaves, and a file that another lists stays": {
			path: sharedPath{actual: file("ours"), alone: file("ours")}, other: creator, want: show(file("")),
		},
		"the owner leaves, and nobody needs the file": {
			path: sharedPath{actual: file("ours"), alone: file("ours")}, want: show(absent),
		},
		"a file that exists only for another is no original": {
			path:  sharedPath{sets: true, owns: true, actual: file(""), alone: file(""), original: file(""), wanted: file("ours")},
			other: creator, want: show(file("ours")), original: absent,
		},
		"appending to another's file": {
			path:  sharedPath{sets: true, actual: file("theirs"), wanted: file("+new"), part: []byte("+new")},
			other: ownerOf(file("theirs"), absent), want: show(file("theirs+new")),
		},
		"changing the appended part": {
			path:  sharedPath{sets: true, actual: file("theirs+old"), wanted: file("+new"), part: []byte("+new"), oldPart: []byte("+old")},
			other: ownerOf(file("theirs"), absent), want: show(file("theirs+new")),
		},
		"the appended part stays where it is": {
			path:  sharedPath{sets: true, actual: file("theirs+old, edited"), wanted: file("+old"), part: []byte("+old"), oldPart: []byte("+old")},
			other: ownerOf(file("theirs"), absent), want: unchanged,
		},
		"taking the appended part away": {
			path:  sharedPath{actual: file("theirs+old"), oldPart: []byte("+old")},
			other: ownerOf(file("theirs"), absent), want: show(file("theirs")),
		},
		"changing the mode of another's file": {
			path:  sharedPath{sets: true, actual: file("theirs"), wanted: change.NewFile(0o600, "")},
			other: ownerOf(file("theirs"), absent), want: conflict,
		},
		"changing the content of another's file": {
			path:  sharedPath{sets: true, actual: file("theirs"), wanted: file("ours")},
			other: ownerOf(file("theirs"), absent), want: conflict,
		},
		"appending to another's link": {
			path:  sharedPath{sets: true, actual: change.NewSymlink("b"), wanted: file("+new"), part: []byte("+new")},
			other: ownerOf(change.NewSymlink("b"), absent), want: conflict,
		},
		"needing a directory where another has a file": {
			path: sharedPath{actual: file("theirs"), wanted: directory(0o755)}, other: ownerOf(file("theirs"), absent), want: conflict,
		},
		"two modes for a directory": {
			path:  sharedPath{sets: true, actual: directory(0o700), alone: directory(0o700), wanted: directory(0o750)},
			other: setter(directory(0o700)), want: conflict,
		},
		"one mode for a directory, which has drifted": {
			path:  sharedPath{sets: true, actual: directory(0o777), alone: directory(0o777), wanted: directory(0o750)},
			other: setter(directory(0o750)), want: show(directory(0o750)),
		},
	} {
		s := c.path
		s.path, s.result, s.others = path, s.wanted, []Layer{{Group: "other", Record: c.other}}
		r := s.resolve()
		got := unchanged
		if len(r.conflicts) > 0 {
			got = conflict
		} else if r.write {
			got = show(r.entry)
		}
		if got != c.want || !r.original.Equal(c.original) {
			t.Errorf("%s: got %q with the original %q, want %q with %q", name, got, show(r.original), c.want, show(c.original))
		}
	}
}
