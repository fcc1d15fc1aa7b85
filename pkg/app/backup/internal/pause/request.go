package pause

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/freezer"
)

// patience is how long boxd may wait for a stop or another pause of the containers. They run meanwhile.
const patience = 2 * time.Minute

var errClosed = errors.New("boxd has closed the connection")

// A freeze is a request that boxd has begun to carry out.
type freeze struct {
	conn    *net.UnixConn
	reports *json.Decoder
	began   time.Time
	files   []freezer.File
	watch   freezer.Watch

	frozen      chan struct{} // is closed when all processes have stopped
	finished    chan struct{} // is closed after the last report
	isConfirmed bool          // says that boxd has thawed the containers; it is set BEFORE finished is closed
}

// request returns when boxd begins to freeze.
func request(ctx context.Context, boxd client.APIClient, ids []string) (*freeze, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, patience, fmt.Errorf("boxd has not begun within %v", patience))
	defer cancel()
	conn, err := boxd.Dialer()(ctx)
	if err != nil {
		return nil, err
	}
	local, isLocal := conn.(*net.UnixConn)
	if !isLocal {
		_ = conn.Close() // nothing was sent
		return nil, errors.New("boxd is not on a socket of this host")
	}
	f := &freeze{conn: local, frozen: make(chan struct{}), finished: make(chan struct{})}
	stop := context.AfterFunc(ctx, func() { _ = local.Close() }) // begin reports it
	err = f.begin(ids)
	if !stop() {
		err = context.Cause(ctx)
	}
	if err != nil {
		f.close()
		return nil, err
	}
	return f, nil
}

func (f *freeze) begin(ids []string) error {
	const format = "POST %s?%s HTTP/1.1\r\nHost: boxd\r\nConnection: Upgrade\r\nUpgrade: tcp\r\nContent-Length: 0\r\n\r\n"
	if _, err := fmt.Fprintf(f.conn, format, freezer.Route, url.Values{"id": ids}.Encode()); err != nil {
		return err
	}
	in := bufio.NewReader(f.conn)
	response, err := http.ReadResponse(in, nil)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	if response.StatusCode != http.StatusSwitchingProtocols {
		text, _ := io.ReadAll(io.LimitReader(response.Body, 1000)) // the status says enough
		return fmt.Errorf("boxd responds with %s: %s", response.Status, text)
	}
	f.reports = json.NewDecoder(in)
	report, err := f.next()
	if err != nil {
		return err
	}
	f.began, f.files = time.Now(), report.Files
	f.watch, err = freezer.NewWatch(f.files)
	return err
}

// next returns a report, or the error that it has.
func (f *freeze) next() (report freezer.Report, err error) {
	err = f.reports.Decode(&report)
	switch {
	case errors.Is(err, io.EOF):
		return report, errClosed
	case report.Error != "":
		return report, errors.New(report.Error)
	}
	return report, err
}

// isClosed asks the kernel whether boxd has closed the connection, however much of it is unread.
func (f *freeze) isClosed() bool {
	raw, err := f.conn.SyscallConn()
	if err != nil {
		return true
	}
	polled := []unix.PollFd{{Events: unix.POLLRDHUP}}
	err = raw.Control(func(fd uintptr) {
		polled[0].Fd = int32(fd)
		_, _ = unix.Poll(polled, 0) // a signal interrupts it only if there is no event
	})
	return err != nil || polled[0].Revents != 0
}

func (f *freeze) close() {
	_ = f.conn.Close() // nothing is left to send
	f.watch.Close()
}
