package sftpserver

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"strconv"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A request has the fields of a packet.
type request struct {
	path, second string // absolute, or empty
	text         string // a link's target, or a path that is yet to be expanded
	handle       *handle
	number       uint32 // the flags of open, or the length of read
	offset       uint64
	data         []byte
	attributes   attributes
}

type field int

const (
	pathField field = iota
	secondField
	textField
	handleField
	numberField
	offsetField
	dataField
	attributesField
)

// An operation is a kind of request.
type operation struct {
	name    string // as in the options -p and -P
	kind    byte   // the packet's type, unless it is an extension of OpenSSH's PROTOCOL
	version string // of an extension
	fields  []field
	writes  bool
	isQuiet bool // it is not logged
	do      func(*server, request) (response, error)
}

const extensionSuffix = "@openssh.com"

func operations() []operation {
	type fields = []field
	onePath, twoPaths, oneHandle := fields{pathField}, fields{pathField, secondField}, fields{handleField}
	return []operation{
		{name: "open", kind: 3, fields: fields{pathField, numberField, attributesField}, do: (*server).open},
		{name: "close", kind: 4, fields: oneHandle, isQuiet: true, do: (*server).close},
		{name: "read", kind: 5, fields: fields{handleField, offsetField, numberField}, isQuiet: true, do: (*server).read},
		{name: "write", kind: 6, fields: fields{handleField, offsetField, dataField}, writes: true, isQuiet: true, do: plain(write)},
		{name: "lstat", kind: 7, fields: onePath, isQuiet: true, do: (*server).lstat},
		{name: "fstat", kind: 8, fields: oneHandle, isQuiet: true, do: (*server).stat},
		{name: "setstat", kind: 9, fields: fields{pathField, attributesField}, writes: true, do: plain(setstat)},
		{name: "fsetstat", kind: 10, fields: fields{handleField, attributesField}, writes: true, isQuiet: true, do: plain(fsetstat)},
		{name: "opendir", kind: 11, fields: onePath, do: (*server).opendir},
		{name: "readdir", kind: 12, fields: oneHandle, isQuiet: true, do: (*server).readdir},
		{name: "remove", kind: 13, fields: onePath, writes: true, do: plain(remove)},
		{name: "mkdir", kind: 14, fields: fields{pathField, attributesField}, writes: true, do: plain(mkdir)},
		{name: "rmdir", kind: 15, fields: onePath, writes: true, do: plain(rmdir)},
		{name: "realpath", kind: 16, fields: onePath, isQuiet: true, do: (*server).realpath},
		{name: "stat", kind: 17, fields: onePath, isQuiet: true, do: (*server).stat},
		{name: "rename", kind: 18, fields: twoPaths, writes: true, do: plain(rename)},
		{name: "readlink", kind: 19, fields: onePath, do: (*server).readlink},
		{name: "symlink", kind: 20, fields: fields{textField, pathField}, writes: true, do: plain(symlink)}, // in OpenSSH's order, not the draft's

		{name: "posix-rename", version: "1", fields: twoPaths, writes: true, do: plain(replace)},
		{name: "statvfs", version: "2", fields: onePath, do: (*server).statvfs},
		{name: "fstatvfs", version: "2", fields: oneHandle, do: (*server).statvfs},
		{name: "hardlink", version: "1", fields: twoPaths, writes: true, do: plain(hardlink)},
		{name: "fsync", version: "1", fields: oneHandle, writes: true, do: plain(fsync)},
		{name: "lsetstat", version: "1", fields: fields{pathField, attributesField}, writes: true, do: plain(lsetstat)},
		{name: "limits", version: "1", isQuiet: true, do: (*server).limits},                                 // without it, a client moves 32 KiB at a time
		{name: "expand-path", version: "1", fields: fields{textField}, isQuiet: true, do: (*server).expand}, // for scp to ~core/file
	}
}

// plain is for an operation whose response is only a status.
func plain(do func(request) error) func(*server, request) (response, error) {
	return func(_ *server, r request) (response, error) { return response{}, do(r) }
}

func (s *server) permits(o operation) bool {
	return s.Permits(o.name) && (!o.writes || !s.ReadOnly)
}

// greeting has the protocol's version, and the extensions.
func (s *server) greeting() body {
	b := body{typeVersion}.uint32(3)
	for _, o := range s.operations {
		if o.version != "" && s.permits(o) {
			b = b.string(o.name + extensionSuffix).string(o.version)
		}
	}
	return b
}

// respond carries out a request. d is behind its ID.
func (s *server) respond(kind byte, d *decoder) (response, error) {
	matches := func(o operation) bool { return o.version == "" && o.kind == kind }
	if kind == typeExtended {
		extension := string(d.bytes())
		matches = func(o operation) bool { return o.version != "" && o.name+extensionSuffix == extension }
	}
	o, found := lists.Find(s.operations, matches)
	if !found {
		return response{}, errors.ErrUnsupported
	}
	if !s.permits(o) {
		_, _ = fmt.Fprintf(s.log, "user %s: refused %q\n", s.User, o.name)
		return response{}, fs.ErrPermission
	}
	r, err := s.decode(o.fields, d)
	if err != nil {
		return response{}, err
	}
	result, err := o.do(s, r)
	if !o.isQuiet {
		_, _ = fmt.Fprintf(s.log, "user %s: %q %s\n", s.User, o.name, r.describe(err))
	}
	return result, err
}

// describe is for the log. The names are quoted, so a request cannot forge a line.
func (r request) describe(failure error) string {
	text := strconv.Quote(r.path)
	if other := cmp.Or(r.second, r.text); other != "" {
		text += " to " + strconv.Quote(other)
	}
	if r.number&(openWrites|openCreates|openTruncates) != 0 {
		text += " for writing"
	}
	if r.attributes.has(hasMode) {
		text += fmt.Sprintf(" with mode %04o", r.attributes.mode)
	}
	if failure != nil {
		text += fmt.Sprintf(" failed: %q", failure)
	}
	return text
}

func (s *server) decode(fields []field, d *decoder) (r request, err error) {
	for _, f := range fields {
		switch f {
		case pathField:
			r.path = s.locate(string(d.bytes()))
		case secondField:
			r.second = s.locate(string(d.bytes()))
		case textField:
			r.text = string(d.bytes())
		case handleField:
			r.handle = s.handles[string(d.bytes())]
			if r.handle == nil {
				return r, errors.New("no such handle")
			}
			r.path = r.handle.Name()
		case numberField:
			r.number = d.uint32()
		case offsetField:
			r.offset = d.uint64()
		case dataField:
			r.data = d.bytes()
		case attributesField:
			r.attributes = d.attributes()
		}
	}
	if d.isShort {
		return r, errMalformed
	}
	return r, nil
}

func (s *server) limits(request) (response, error) {
	const anyNumberOfHandles = 0
	return response{typeExtendedReply, body{}.uint64(maxPacket).uint64(maxData).uint64(maxData).uint64(anyNumberOfHandles)}, nil
}
