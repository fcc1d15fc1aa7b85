package download

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/live"
)

const (
	maxRedirects   = 5
	maxHeaderLines = 200
	chunkSize      = 64 << 10 // also the limit of a header line
)

// get makes one attempt at the rest of a file.
func (c Client) get(u live.URL, f *File) error {
	for range maxRedirects + 1 {
		location, err := c.exchange(u, f)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return fmt.Errorf("the transfer has stalled for %v", c.Stall)
		}
		if err != nil || location == "" {
			return err
		}
		u, err = u.Follow(location)
		if err != nil {
			return fmt.Errorf("cannot follow a redirect: %w", err)
		}
	}
	return errors.New("too many redirects")
}

// exchange sends one request. It stores the body, or returns where the server redirects to.
func (c Client) exchange(u live.URL, f *File) (location string, err error) {
	address, err := c.resolve(u.Host)
	if err != nil {
		return "", err
	}
	conn, err := dial(unix.SOCK_STREAM, Server{address, u.Port}, c.Stall)
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }()
	// The response to HTTP/1.0 is never chunked.
	request := fmt.Sprintf("GET %s HTTP/1.0\r\nHost: %s\r\nUser-Agent: corebox\r\n", u.Path, u.Authority())
	if f.Done > 0 {
		request += fmt.Sprintf("Range: bytes=%d-\r\n", f.Done)
	}
	if _, err := io.WriteString(conn, request+"\r\n"); err != nil {
		return "", errors.Unwrap(err) // also that of the connection; the wrapper names only the socket
	}
	body := bufio.NewReaderSize(conn, chunkSize)
	r, err := readResponse(body)
	if err != nil {
		return "", err
	}
	if r.status/100 == 3 && r.headers["location"] != "" {
		return r.headers["location"], nil
	}
	start, err := r.start(f)
	if err != nil {
		return "", err
	}
	return "", c.store(conn, body, f, start)
}

func (c Client) store(conn *os.File, body io.Reader, f *File, at int64) error {
	chunk := make([]byte, chunkSize)
	for at < f.Size {
		if err := conn.SetDeadline(time.Now().Add(c.Stall)); err != nil {
			return err
		}
		// Only whole chunks count as progress, so that a trickle cannot hold a boot for ever.
		n, err := io.ReadFull(body, chunk[:min(chunkSize, f.Size-at)])
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return fmt.Errorf("the server closed the connection after %d of %d bytes", at+int64(n), f.Size)
		} else if err != nil {
			return err
		}
		if _, err := f.To.WriteAt(chunk[:n], at); err != nil {
			return err
		}
		at += int64(n)
		f.Done = max(f.Done, at)
	}
	return nil
}

type response struct {
	status  int
	headers map[string]string // names in lower case
}

func readResponse(from *bufio.Reader) (response, error) {
	r := response{headers: map[string]string{}}
	for number := range maxHeaderLines {
		data, err := from.ReadSlice('\n')
		if err != nil {
			return r, fmt.Errorf("cannot read the response: %w", err)
		}
		line := strings.TrimSpace(string(data))
		switch {
		case number == 0:
			var minor int
			if _, err := fmt.Sscanf(line, "HTTP/1.%d %d", &minor, &r.status); err != nil {
				return r, errors.New("the response is not HTTP")
			}
		case line == "":
			return r, nil
		default:
			name, value, _ := strings.Cut(line, ":")
			r.headers[strings.ToLower(name)] = strings.TrimSpace(value)
		}
	}
	return r, errors.New("the response has too many headers")
}

// start returns the offset in the file at which the body begins. A server that knows no ranges
// sends the whole file again.
func (r response) start(f *File) (int64, error) {
	const ok, partialContent = 200, 206
	start, size := int64(0), f.Size
	switch r.status {
	case ok:
		length, err := strconv.ParseInt(r.headers["content-length"], 10, 64)
		if err == nil {
			size = length
		}
	case partialContent:
		var last int64
		_, err := fmt.Sscanf(r.headers["content-range"], "bytes %d-%d/%d", &start, &last, &size)
		if err != nil || start != f.Done {
			return 0, errors.New("the server has sent another range than was requested")
		}
	default:
		return 0, fmt.Errorf("HTTP status %d", r.status)
	}
	if size != f.Size {
		return 0, fmt.Errorf("it has %d bytes instead of %d, and so belongs to another release", size, f.Size)
	}
	return start, nil
}

// dial returns a socket with a deadline. The first write waits for the connection.
func dial(kind int, to Server, limit time.Duration) (*os.File, error) {
	fd, err := unix.Socket(unix.AF_INET, kind|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	err = unix.Connect(fd, &unix.SockaddrInet4{Addr: to.Address, Port: to.Port})
	if err != nil && !errors.Is(err, unix.EINPROGRESS) {
		_ = unix.Close(fd)
		return nil, err
	}
	conn := os.NewFile(uintptr(fd), "socket")
	if err := conn.SetDeadline(time.Now().Add(limit)); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}
