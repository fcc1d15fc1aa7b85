// Package console is the protocol of exec, run, cp and forward, on a connection that noded has
// upgraded from HTTP. It neither authenticates nor starts anything.
// The client runs on the workstation, for package apps. The server runs on the node, for package inspect.
//
// The client sends a Request, and then its input and the sizes of its terminal. The node sends the
// output, and then a Result. It starts nothing before it has the Request, so until then a client may
// turn to another node. A frame is a kind, a big-endian length of four bytes, and that many bytes.
package console

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"sync"
)

// Protocol is the value of the header Upgrade.
const Protocol = "corebox-console.v1"

// maxFrame also bounds a command with its arguments.
const maxFrame = 256 << 10

// A Request says what to run.
type Request struct {
	Command    []string `json:"command,omitempty"`
	Entrypoint []string `json:"entrypoint,omitzero"` // of a one-off container; nil keeps the service's
	User       string   `json:"user,omitempty"`
	Env        []string `json:"env,omitempty"` // NAME=VALUE
	Dir        string   `json:"dir,omitempty"`
	Terminal   bool     `json:"terminal,omitempty"`
	Size       Size     `json:"size"`
	Copy       Copy     `json:"copy,omitzero"`
	Ports      []uint16 `json:"ports,omitempty"` // to forward
}

// A Copy is a request of `appctl cp`. Its input or its output is a tar archive, as package tarcopy names the members.
type Copy struct {
	Path string `json:"path"` // in the container
	// Name is set for an upload. It is the name of the archive's root, or "." for the content of a directory.
	Name     string `json:"name,omitempty"`
	IsStream bool   `json:"isStream,omitempty"` // the user has made the archive, so Path must be a directory
	Chown    bool   `json:"chown,omitempty"`    // the files go to the container's user

	FollowLink bool   `json:"followLink,omitempty"`
	Snapshot   string `json:"snapshot,omitempty"` // the beginning of an ID, or "latest"
	Dump       bool   `json:"dump,omitempty"`     // the snapshot's dump is wanted, under the name Path

	// Salvage says that the files come from a leftover of the service. They are at Path there, or else at the targets of its mounts.
	Salvage  bool   `json:"salvage,omitempty"`
	Leftover string `json:"leftover,omitempty"` // the beginning of its name
	Mount    string `json:"mount,omitempty"`    // the target that gets Path
	DryRun   bool   `json:"dryRun,omitempty"`   // the node only says what it would copy
}

// A Size is the size of a terminal.
type Size struct {
	Rows    uint16 `json:"rows"`
	Columns uint16 `json:"columns"`
}

// A Result ends a session. With an Error, the command's status is unknown.
type Result struct {
	Status int    `json:"status"`
	Error  string `json:"error,omitempty"`
}

type kind byte

const (
	request kind = 'q'
	stdin   kind = 'i' // an empty frame ends the input
	resize  kind = 's'
	stdout  kind = 'o' // an empty frame is a keepalive
	stderr  kind = 'e'
	result  kind = 'r'
)

// A wire has one reader, and any number of senders.
type wire struct {
	conn    io.ReadWriter
	sending sync.Mutex
	// The last frames, whose memory the next ones take.
	sent, received []byte
}

func (w *wire) send(k kind, data []byte) error {
	if len(data) > maxFrame {
		return fmt.Errorf("the command is longer than %d KiB", maxFrame>>10)
	}
	w.sending.Lock()
	defer w.sending.Unlock()
	w.sent = append(w.sent[:0], byte(k))
	w.sent = binary.BigEndian.AppendUint32(w.sent, uint32(len(data)))
	w.sent = append(w.sent, data...)
	_, err := w.conn.Write(w.sent)
	return err
}

func sendJSON[T Request | Size | Result](w *wire, k kind, value T) error {
	text, _ := json.Marshal(value) // no field can fail
	return w.send(k, text)
}

// receive returns data that is valid until its next call.
func (w *wire) receive() (kind, []byte, error) {
	var header [5]byte
	if _, err := io.ReadFull(w.conn, header[:]); err != nil {
		return 0, nil, err
	}
	length := binary.BigEndian.Uint32(header[1:])
	if length > maxFrame {
		return 0, nil, fmt.Errorf("a frame has %d bytes", length)
	}
	w.received = slices.Grow(w.received[:0], int(length))[:length]
	_, err := io.ReadFull(w.conn, w.received)
	return kind(header[0]), w.received, err
}

// A stream writes frames of one kind.
type stream struct {
	wire *wire
	kind kind
}

func (s stream) Write(data []byte) (written int, err error) {
	for chunk := range slices.Chunk(data, maxFrame) {
		if err := s.wire.send(s.kind, chunk); err != nil {
			return written, err
		}
		written += len(chunk)
	}
	return written, nil
}
