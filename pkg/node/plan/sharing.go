package plan

import (
	"bytes"
	"slices"

	"github.com/corebox-os/corebox/pkg/node/change"
)

// A sharedPath is all that matters for one path when a config, planned as if it were alone,
// meets the node's other layers.
type sharedPath struct {
	path   string
	others []Layer

	actual change.Entry // what is on the node
	alone  change.Entry // what would be there without the other layers
	wanted change.Entry // what this config wants there
	result change.Entry // what wanted reads back as: a file, if it is a hard link

	sets     bool         // the config mentions the path; otherwise it is a parent, or being undone
	owns     bool         // the config replaces what was there
	original change.Entry // if it owns the path: what to restore when it no longer does

	part, oldPart []byte // what the config appends, and what its predecessor did
}

// A resolution says what becomes of a sharedPath.
type resolution struct {
	write     bool
	entry     change.Entry // to write
	original  change.Entry // replaces sharedPath.original
	conflicts []Layer      // if there are any, the plan is refused
}

// resolve decides about the path. It changes nothing.
func (s sharedPath) resolve() resolution {
	other, ownedByOther := owner(s.others, s.path)
	if ownedByOther && !s.owns {
		return s.appendTo(other)
	}
	r := resolution{write: !s.alone.Equal(s.result), entry: s.wanted, original: s.original}
	if ownedByOther {
		// Two owners must agree, and whichever leaves last restores what the first one found.
		if other.Record.Written[s.path] != s.result.Fingerprint() {
			r.conflicts = append(r.conflicts, other)
		}
		r.original = other.Record.Original[s.path]
		r.write = !cutParts(s.actual, s.others, s.path).Equal(s.result)
	}
	for _, other := range s.others {
		r = s.keepShareOf(other, r)
	}
	r.write = r.write && !s.actual.Equal(r.entry)
	return r
}

// keepShareOf adjusts a resolution so that it does not take away what another layer has
// appended or created.
func (s sharedPath) keepShareOf(other Layer, r resolution) resolution {
	theirPart := other.Record.Appended[s.path]
	theirSum, theySet := other.Record.Written[s.path]
	theyAppend := len(theirPart) > 0
	theyCreated := slices.Contains(other.Record.Created, s.path)

	// An empty file that exists only for the other layer is not worth restoring.
	if s.owns && theyCreated && len(r.original.Data) == 0 {
		r.original = change.Entry{}
	}
	if !r.write {
		return r
	}
	staysFile := r.entry.Kind == change.File
	undoDeletesFile := !s.sets && r.entry.Kind == change.Absent && s.actual.Kind == change.File
	theyNeedFile := theyCreated || theyAppend
	disagree := s.sets && theySet && theirSum != s.result.Fingerprint()
	switch {
	case staysFile && theyAppend:
		r.entry.Data = slices.Concat(r.entry.Data, theirPart)
	case undoDeletesFile && theyNeedFile:
		r.entry = s.actual
		r.entry.Data = theirPart
	case !staysFile && disagree: // on a directory or a link; a file may be shared
		r.conflicts = append(r.conflicts, other)
	}
	return r
}

// appendTo handles a path that only another layer owns. All that this config can do there is
// to add and remove its appended part.
func (s sharedPath) appendTo(owner Layer) resolution {
	var r resolution
	if !s.onlyAppends() {
		r.conflicts = []Layer{owner}
	}
	partInPlace := bytes.Equal(s.oldPart, s.part) && bytes.Contains(s.actual.Data, s.part)
	if partInPlace {
		return r
	}
	r.entry, _ = cut(s.actual, s.oldPart)
	r.entry.Data = slices.Concat(r.entry.Data, s.part)
	r.write = !s.actual.Equal(r.entry)
	return r
}

// onlyAppends reports whether the config leaves the path's kind, attributes and other content
// to its owner.
func (s sharedPath) onlyAppends() bool {
	dropped := !s.sets && s.wanted.Kind != change.Directory // a directory is the parent of something
	if dropped {
		return true
	}
	base := s.alone
	if base.Kind == change.Absent {
		base = change.NewFile(0o644, "") // what a config appends to if there is no file
	}
	attributes := s.wanted.String()
	keepsAttributes := attributes == base.String() || attributes == s.actual.String()
	keepsContent := len(s.part) > 0 || bytes.Equal(s.wanted.Data, base.Data)
	return s.actual.Kind == change.File && keepsAttributes && keepsContent
}
