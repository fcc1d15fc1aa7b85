package sftpserver

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/crypto/ssh"
)

// Packets of draft-ietf-secsh-filexfer-02. Each has a length, a type, and then a request ID.
const (
	typeInit     = 1
	typeVersion  = 2
	typeOpen     = 3 // the first request; requestNames has them in order
	typeStatus   = 101
	typeExtended = 200

	lengthSize = 4
	headerSize = lengthSize + 1 + 4
	maxPacket  = 256 << 10

	keptOfResponse = 64 // enough for a handle
)

var requestNames = [...]string{
	"open", "close", "read", "write", "lstat", "fstat", "setstat", "fsetstat", "opendir", "readdir",
	"remove", "mkdir", "rmdir", "realpath", "stat", "rename", "readlink", "symlink",
}

// A filter stands between the client and the library. It answers the requests that are denied,
// and those in which the library does too much: it removes files and directories alike, and
// gives every directory the mode 0755.
type filter struct {
	Session
	dir     string
	log     io.Writer
	buffer  []byte
	pending []byte // what the library has yet to read of a request

	appenders map[string]appender // by handle
	opening   string              // the file that the last request opens for appending

	hasGreeted bool // only Write uses it

	mu         sync.Mutex
	answered   *sync.Cond
	unanswered int    // requests that the library has
	response   []byte // the beginning of the last one
	unwritten  int    // bytes of that response
	failure    error  // of the output
}

func newFilter(s Session, dir string) *filter {
	f := &filter{Session: s, dir: dir, log: io.Discard, buffer: make([]byte, lengthSize+maxPacket), appenders: map[string]appender{}}
	f.answered = sync.NewCond(&f.mu)
	return f
}

// Read gives the library the requests that are for it.
func (f *filter) Read(p []byte) (int, error) {
	for len(f.pending) == 0 {
		if f.opening != "" {
			f.noteAppender(f.opening)
			f.opening = ""
		}
		packet, err := f.next()
		if err != nil {
			return 0, err
		}
		if respond := f.ownResponse(packet); respond != nil {
			err = f.answer(respond)
		} else if own := f.intercept(packet); own != nil {
			err = f.answer(func() []byte { return statusReply(packet, own()) })
		} else {
			f.mu.Lock()
			f.unanswered++
			f.mu.Unlock()
			f.pending, f.opening = f.withAbsolutePaths(packet), f.appendedPath(packet)
		}
		if err != nil {
			return 0, err
		}
	}
	n := copy(p, f.pending)
	f.pending = f.pending[n:]
	return n, nil
}

func (f *filter) next() ([]byte, error) {
	if _, err := io.ReadFull(f.In, f.buffer[:lengthSize]); err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(f.buffer)
	if length < headerSize-lengthSize || length > maxPacket {
		return nil, fmt.Errorf("cannot read a request of %d bytes", length)
	}
	packet := f.buffer[:lengthSize+length]
	_, err := io.ReadFull(f.In, packet[lengthSize:])
	return packet, err
}

// intercept returns what to do instead of passing a request on, or nil.
func (f *filter) intercept(packet []byte) func() error {
	kind := int(packet[lengthSize])
	if kind == typeInit {
		return nil
	}
	name := requestName(packet)
	carriesData := name == "read" || name == "write"
	if carriesData && f.Permits(name) {
		return f.appending(packet)
	}
	first, rest := cutString(packet[headerSize:])
	if kind == typeExtended {
		first, rest = cutString(rest)
	}
	if !f.Permits(name) {
		_, _ = fmt.Fprintf(f.log, "user %s: refused %.40q\n", f.User, name)
		return func() error { return fs.ErrPermission }
	}
	path := f.locate(first)
	if !slices.Contains([]string{"close", "fstat", "fsetstat", "readdir", "stat", "lstat", "realpath"}, name) {
		_, _ = fmt.Fprintf(f.log, "user %s: %.40q %q\n", f.User, name, path)
	}
	switch {
	case f.ReadOnly || kind == typeExtended:
	case name == "remove":
		return func() error { return syscall.Unlink(path) }
	case name == "rmdir":
		return func() error { return syscall.Rmdir(path) }
	case name == "mkdir":
		return func() error { return syscall.Mkdir(path, modeIn(rest)) }
	}
	return f.appending(packet)
}

// requestName returns the name that the options have for a request, or "".
func requestName(packet []byte) string {
	kind := int(packet[lengthSize])
	if kind == typeExtended {
		extension, _ := cutString(packet[headerSize:])
		return strings.TrimSuffix(extension, extensionSuffix)
	}
	if kind >= typeOpen && kind < typeOpen+len(requestNames) {
		return requestNames[kind-typeOpen]
	}
	return ""
}

func cutString(data []byte) (first string, rest []byte) {
	var fields struct {
		First string
		Rest  []byte `ssh:"rest"`
	}
	_ = ssh.Unmarshal(data, &fields) // a malformed request names no file
	return fields.First, fields.Rest
}

// modeIn returns the permissions in the attributes of a request, or 0777.
func modeIn(attributes []byte) uint32 {
	const hasSize, hasOwner, hasPermissions = 1, 2, 4
	if len(attributes) < 4 {
		return 0o777
	}
	flags, offset := binary.BigEndian.Uint32(attributes), 4
	if flags&hasSize != 0 {
		offset += 8
	}
	if flags&hasOwner != 0 {
		offset += 8
	}
	if flags&hasPermissions == 0 || len(attributes) < offset+4 {
		return 0o777
	}
	return binary.BigEndian.Uint32(attributes[offset:]) & 0o7777
}

// answer does a request after all earlier ones, and sends the response.
func (f *filter) answer(do func() (response []byte)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.drain()
	if f.failure != nil {
		return f.failure
	}
	_, err := f.Out.Write(ssh.Marshal(struct{ Packet []byte }{do()}))
	return err
}

// drain waits until the library has answered all requests. The caller holds mu.
func (f *filter) drain() {
	for f.unanswered > 0 && f.failure == nil {
		f.answered.Wait()
	}
}

func statusReply(packet []byte, err error) []byte {
	const ok, noSuchFile, permissionDenied, failure = 0, 2, 3, 4
	status := struct {
		Type              byte
		ID, Code          uint32
		Message, Language string
	}{Type: typeStatus, ID: binary.BigEndian.Uint32(packet[lengthSize+1:]), Code: ok}
	if err != nil {
		status.Code, status.Message = failure, err.Error()
		if errors.Is(err, fs.ErrNotExist) {
			status.Code = noSuchFile
		} else if errors.Is(err, fs.ErrPermission) {
			status.Code = permissionDenied
		}
	}
	return ssh.Marshal(status)
}

// Write passes the library's responses on, which come in pieces, and counts them.
func (f *filter) Write(p []byte) (int, error) {
	out := p
	if !f.hasGreeted && p[lengthSize] == typeVersion { // which comes in one piece
		out = f.withOwnExtensions(p)
	}
	f.hasGreeted = true
	n, err := f.Out.Write(out)
	n = min(n, len(p))
	f.mu.Lock()
	defer f.mu.Unlock()
	defer f.answered.Broadcast()
	f.failure = err
	for len(p) > 0 {
		if f.unwritten == 0 {
			if len(f.response) >= lengthSize { // the next one begins
				f.response = f.response[:0]
			}
			f.response, p = append(f.response, p[0]), p[1:]
			if len(f.response) == lengthSize {
				f.unwritten = int(binary.BigEndian.Uint32(f.response))
			}
			continue
		}
		part := min(len(p), f.unwritten)
		f.response = append(f.response, p[:min(part, keptOfResponse-len(f.response))]...)
		f.unwritten, p = f.unwritten-part, p[part:]
		if f.unwritten == 0 {
			f.unanswered--
		}
	}
	return n, err
}

// Close is how the library gives up. It will answer nothing more.
func (f *filter) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failure = io.ErrClosedPipe
	f.answered.Broadcast()
	return nil
}
