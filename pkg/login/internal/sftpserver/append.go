package sftpserver

import (
	"encoding/binary"
	"os"
	"syscall"

	"golang.org/x/crypto/ssh"
)

// The library ignores the flag for appending, and writes at the client's offset, which may be 0.
// So the filter opens such a file once more, and does the writes for its handle itself.

const (
	typeClose  = 4
	typeWrite  = 6
	typeHandle = 102
	appendFlag = 4
)

// An appender is the second descriptor of a handle, or the reason why it has none.
type appender struct {
	file *os.File
	err  error
}

// appendedPath returns the file that a request opens for appending, or "".
func (f *filter) appendedPath(packet []byte) string {
	if packet[lengthSize] != typeOpen {
		return ""
	}
	path, rest := cutString(packet[headerSize:])
	const wanted = appendFlag | 2 // and for writing
	if len(rest) < 4 || binary.BigEndian.Uint32(rest)&wanted != wanted {
		return ""
	}
	return f.locate(path)
}

// noteAppender waits for the response to the last request, which opens a file for appending.
func (f *filter) noteAppender(path string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.drain()
	if f.failure != nil || len(f.response) < headerSize || f.response[lengthSize] != typeHandle {
		return
	}
	handle, _ := cutString(f.response[headerSize:])
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|syscall.O_NOCTTY, 0)
	f.appenders[handle] = appender{file, err}
}

// appending returns what to do instead of passing a write on, or nil.
func (f *filter) appending(packet []byte) func() error {
	kind := packet[lengthSize]
	if len(f.appenders) == 0 || kind != typeWrite && kind != typeClose {
		return nil
	}
	handle, rest := cutString(packet[headerSize:])
	a, found := f.appenders[handle]
	if !found {
		return nil
	}
	if kind == typeClose {
		delete(f.appenders, handle)
		_ = a.file.Close() // the library's descriptor reports an error of the file too
		return nil
	}
	return func() error {
		var write struct {
			Offset uint64
			Data   []byte
		}
		if a.err != nil {
			return a.err
		}
		if err := ssh.Unmarshal(rest, &write); err != nil {
			return err
		}
		_, err := a.file.Write(write.Data)
		return err
	}
}

func (f *filter) closeAppenders() {
	for _, a := range f.appenders {
		_ = a.file.Close() // the client has left
	}
}
