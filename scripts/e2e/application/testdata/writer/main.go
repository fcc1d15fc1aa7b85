// Command writer is a service that changes the files in /data as a client on port 7000 says. Each call changes them
// with one system call, or with one store to a shared mapping, so a pause cannot catch a call half done.
package main

import (
	"encoding/gob"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"syscall"
	"time"
)

// A fileCall is as in the test.
type fileCall struct {
	Verb, Path, NewPath string
	Number              int64 // an offset, a size, a mode or a time
	Data                []byte
}

// mappings stay for the life of the process, and are never synced.
type mappings map[string][]byte

func main() {
	syscall.Umask(0)
	if err := os.Chdir("/data"); err != nil {
		log.Fatal(err)
	}
	listener, err := net.Listen("tcp", ":7000")
	if err != nil {
		log.Fatal(err)
	}
	for mapped := (mappings{}); ; {
		conn, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		log.Print(errors.Join(mapped.serve(conn), conn.Close()))
	}
}

// serve responds to each call with the text of its error, or with "".
func (m mappings) serve(conn net.Conn) error {
	for in, out := gob.NewDecoder(conn), gob.NewEncoder(conn); ; {
		var c fileCall
		if err := in.Decode(&c); err != nil {
			return err
		}
		failure := ""
		if err := m.do(c); err != nil {
			failure = err.Error()
		}
		if err := out.Encode(failure); err != nil {
			return err
		}
	}
}

func (m mappings) do(c fileCall) error {
	switch c.Verb {
	case "mkdir":
		return os.Mkdir(c.Path, 0o755)
	case "create":
		return syscall.Mknod(c.Path, syscall.S_IFREG|0o644, 0)
	case "truncate":
		return os.Truncate(c.Path, c.Number)
	case "chmod":
		return os.Chmod(c.Path, os.FileMode(c.Number))
	case "backdate":
		return os.Chtimes(c.Path, time.Time{}, time.Unix(c.Number, 0))
	case "rename":
		return os.Rename(c.Path, c.NewPath)
	case "link":
		return os.Link(c.Path, c.NewPath)
	case "remove":
		return os.Remove(c.Path)
	case "store":
		m[c.Path][c.Number] = c.Data[0]
		return nil
	}
	file, err := os.OpenFile(c.Path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	switch c.Verb {
	case "write":
		_, err = file.WriteAt(c.Data, c.Number)
	case "map":
		m[c.Path], err = syscall.Mmap(int(file.Fd()), 0, int(c.Number), syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	default:
		err = fmt.Errorf("unknown verb %q", c.Verb)
	}
	return errors.Join(err, file.Close())
}
