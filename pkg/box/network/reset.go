package network

import (
	"errors"
	"net"
	"time"
)

// resetAll resets the connections to a socket that only reserves a port, until it is closed. They
// arrive while no rule leads the port to its container, as during a start, and would wait for ever.
func resetAll(listener *net.TCPListener) {
	for {
		conn, err := listener.AcceptTCP()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(retryAccept)
			continue
		}
		_ = conn.SetLinger(0) // otherwise the client sees an empty response
		_ = conn.Close()
	}
}
