package sftpserver

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"

	"golang.org/x/sys/unix"
)

// Packets of draft-ietf-secsh-filexfer-02. Each has a length, a type, and then a request ID.
const (
	typeInit          = 1
	typeVersion       = 2
	typeStatus        = 101
	typeHandle        = 102
	typeData          = 103
	typeName          = 104
	typeAttributes    = 105
	typeExtended      = 200
	typeExtendedReply = 201

	maxPacket = 256 << 10
	maxData   = maxPacket - 1024 // of one read or write, which leaves space for the rest of its packet
)

var errMalformed = errors.New("the request is malformed")

// A decoder reads the fields of a request. After the first field that is missing, all are zero and isShort is set.
type decoder struct {
	rest    []byte
	isShort bool
}

func (d *decoder) take(size uint32) []byte {
	if d.isShort || uint64(size) > uint64(len(d.rest)) {
		d.isShort = true
		return make([]byte, min(size, 8))
	}
	field := d.rest[:size]
	d.rest = d.rest[size:]
	return field
}

func (d *decoder) uint32() uint32 { return binary.BigEndian.Uint32(d.take(4)) }
func (d *decoder) uint64() uint64 { return binary.BigEndian.Uint64(d.take(8)) }
func (d *decoder) bytes() []byte  { return d.take(d.uint32()) }

// The flags that say which attributes follow.
const hasSize, hasOwner, hasMode, hasTimes = 1, 2, 4, 8

// attributes are those that a client wants a file to have.
type attributes struct {
	flags              uint32
	size               uint64
	uid, gid, mode     uint32
	accessed, modified uint32 // in seconds since 1970
}

// attributes is always a request's last field, so it need not read the extended ones.
func (d *decoder) attributes() (a attributes) {
	a.flags = d.uint32()
	if a.has(hasSize) {
		a.size = d.uint64()
	}
	if a.has(hasOwner) {
		a.uid, a.gid = d.uint32(), d.uint32()
	}
	if a.has(hasMode) {
		a.mode = d.uint32() & 0o7777
	}
	if a.has(hasTimes) {
		a.accessed, a.modified = d.uint32(), d.uint32()
	}
	return a
}

func (a attributes) has(flag uint32) bool { return a.flags&flag != 0 }

func (a attributes) modeOr(standard uint32) uint32 {
	if a.has(hasMode) {
		return a.mode
	}
	return standard
}

// A response is a packet's type, and what follows its request ID. The zero value is the status of a success.
type response struct {
	kind byte
	body body
}

type body []byte

func (b body) uint32(n uint32) body    { return binary.BigEndian.AppendUint32(b, n) }
func (b body) uint64(n uint64) body    { return binary.BigEndian.AppendUint64(b, n) }
func (b body) string(text string) body { return append(b.uint32(uint32(len(text))), text...) }

func (b body) attributes(s *unix.Stat_t) body {
	b = b.uint32(hasSize | hasOwner | hasMode | hasTimes).uint64(uint64(s.Size))
	b = b.uint32(s.Uid).uint32(s.Gid).uint32(s.Mode)
	return b.uint32(uint32(s.Atim.Sec)).uint32(uint32(s.Mtim.Sec))
}

// name is the response with one path, and no attributes.
func name(path string) response {
	return response{typeName, body{}.uint32(1).string(path).string(path).uint32(0)}
}

// status gives an error the code that OpenSSH's server gives it.
func status(err error) response {
	const ok, endOfFile, noSuchFile, permissionDenied, failure, badMessage, unsupported = 0, 1, 2, 3, 4, 5, 8
	var code uint32
	switch {
	case err == nil:
		return response{typeStatus, body{}.uint32(ok).string("Success").string("")}
	case errors.Is(err, io.EOF):
		code = endOfFile
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, unix.ENOTDIR), errors.Is(err, unix.EBADF), errors.Is(err, unix.ELOOP):
		code = noSuchFile
	case errors.Is(err, fs.ErrPermission):
		code = permissionDenied
	case errors.Is(err, errMalformed), errors.Is(err, unix.ENAMETOOLONG), errors.Is(err, unix.EINVAL):
		code = badMessage
	case errors.Is(err, errors.ErrUnsupported):
		code = unsupported
	default:
		code = failure
	}
	return response{typeStatus, body{}.uint32(code).string(err.Error()).string("")}
}
