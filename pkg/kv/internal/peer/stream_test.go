package peer

import (
	"context"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// delayed returns a URL that leads to the member, after a delay for each connection, by its number.
func delayed(t *testing.T, member *end, delay func(connection int32) time.Duration) string {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	var count atomic.Int32
	relay := func(ctx context.Context, from net.Conn) {
		context.AfterFunc(ctx, func() { _ = from.Close() })
		select {
		case <-ctx.Done():
			return
		case <-time.After(delay(count.Add(1))):
		}
		to, err := new(net.Dialer).DialContext(ctx, "tcp", strings.TrimPrefix(member.url, "http://"))
		if err != nil {
			return // the test has ended
		}
		context.AfterFunc(ctx, func() { _ = to.Close() })
		go func() { _, _ = io.Copy(from, to) }()
		_, _ = io.Copy(to, from)
	}
	go func() {
		for {
			from, err := listener.Accept()
			if err != nil {
				return
			}
			go relay(t.Context(), from)
		}
	}()
	return "http://" + listener.Addr().String()
}

func TestStreamOpensOverABadPath(t *testing.T) {
	t.Parallel()
	for name, delay := range map[string]func(int32) time.Duration{
		"the first connection stalls": func(connection int32) time.Duration {
			if connection == 1 {
				return time.Hour
			}
			return 0
		},
		"each takes longer than the timeout": func(int32) time.Duration { return 1500 * time.Millisecond },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := newEnd(t, 7, 1), newEnd(t, 7, 2)
			a.SetMembers(map[uint64][]string{2: {delayed(t, b, delay)}})
			deadline := time.Now().Add(50 * time.Second) // the transport gives up after a minute
			for len(b.got) == 0 {
				if time.Now().After(deadline) {
					t.Fatal("no message has arrived")
				}
				a.Send(message(1, 2))
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
}
