package frozen

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// This file carries the messages of FUSE. Their layout is in the kernel's include/uapi/linux/fuse.h, version 7.31.

type opcode uint32

const (
	opLookup      opcode = 1
	opForget      opcode = 2
	opGetattr     opcode = 3
	opReadlink    opcode = 5
	opRead        opcode = 15
	opStatfs      opcode = 17
	opGetxattr    opcode = 22
	opListxattr   opcode = 23
	opInit        opcode = 26
	opInterrupt   opcode = 36
	opBatchForget opcode = 42
	opReaddirplus opcode = 44
)

const (
	requestHeader  = 40
	responseHeader = 16
	maxRequest     = 16 << 10
	maxResponse    = 128 << 10
	workers        = 4
)

type request struct {
	opcode opcode
	node   uint64
	body   []byte
}

// A responder appends to out, which has the capacity for maxResponse more bytes.
type responder func(r request, out []byte) ([]byte, unix.Errno)

type server struct {
	device  *os.File
	running sync.WaitGroup
}

func mount(point string, respond responder) (*server, error) {
	fd, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("cannot open /dev/fuse: %w", err)
	}
	options := fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0,allow_other,max_read=%d", fd, maxResponse)
	if err := unix.Mount("backup", point, "fuse.corebox", unix.MS_RDONLY|unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, options); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	s := &server{device: os.NewFile(uintptr(fd), "/dev/fuse")} // only a mounted device can be polled
	for range workers {
		s.running.Go(func() { s.serve(respond) })
	}
	return s, nil
}

func (s *server) close() {
	_ = s.device.Close() // it has no buffer
	s.running.Wait()
}

func (s *server) serve(respond responder) {
	defer func() { _ = s.device.Close() }() // so that no reader waits for a server that has gone
	in, out := make([]byte, maxRequest), make([]byte, responseHeader, responseHeader+maxResponse)
	for {
		size, err := s.device.Read(in)
		if err != nil || size < requestHeader {
			return
		}
		r := request{opcode(binary.NativeEndian.Uint32(in[4:])), binary.NativeEndian.Uint64(in[16:]), in[requestHeader:size]}
		if r.opcode == opForget || r.opcode == opBatchForget || r.opcode == opInterrupt { // they get no response
			continue
		}
		response, errno := respond(r, out)
		if errno != 0 {
			response = out
		}
		append32(response[:0], uint32(len(response)), -uint32(errno))
		copy(response[8:responseHeader], in[8:])
		_, err = s.device.Write(response)
		if err != nil && !errors.Is(err, unix.ENOENT) { // which says that the reader has given up
			return
		}
	}
}

func append32(out []byte, values ...uint32) []byte {
	for _, value := range values {
		out = binary.NativeEndian.AppendUint32(out, value)
	}
	return out
}

func append64(out []byte, values ...uint64) []byte {
	for _, value := range values {
		out = binary.NativeEndian.AppendUint64(out, value)
	}
	return out
}

// appendInit appends fuse_init_out.
func appendInit(out []byte) []byte {
	const (
		major, minor                           = 7, 31
		asyncRead, readdirplus, parallelDirops = 1 << 0, 1 << 13, 1 << 18
		defaultQueues, maxWrite, nanosecond    = 0, 4096, 1
	)
	out = append32(out, major, minor, maxResponse, asyncRead|readdirplus|parallelDirops, defaultQueues, maxWrite, nanosecond)
	return append(out, make([]byte, 36)...)
}

// extent decodes fuse_read_in.
func (r request) extent() (offset int64, size int) {
	return int64(binary.NativeEndian.Uint64(r.body[8:])), min(int(binary.NativeEndian.Uint32(r.body[16:])), maxResponse)
}

// appendSized responds to fuse_getxattr_in, which asks either for a value or for its size.
func (r request) appendSized(out, value []byte) ([]byte, unix.Errno) {
	switch size := int(binary.NativeEndian.Uint32(r.body)); {
	case size == 0:
		return append32(out, uint32(len(value)), 0), 0
	case size < len(value):
		return nil, unix.ERANGE
	}
	return append(out, value...), 0
}
