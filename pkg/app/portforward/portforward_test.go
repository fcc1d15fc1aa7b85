package portforward

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// A tunnel is both sides of a session. Its node refuses the port 1.
type tunnel struct {
	t        *testing.T
	client   *Link
	servers  chan *net.TCPConn
	refusals chan string
	cut      func()
}

func newTunnel(t *testing.T) *tunnel {
	near, far := net.Pipe()
	u := &tunnel{t: t, servers: make(chan *net.TCPConn), refusals: make(chan string, 1)}
	u.client = &Link{Out: near, Refused: func(reason string) { u.refusals <- reason }}
	node := &Link{Out: far, Dial: func(_ context.Context, port uint16) (*net.TCPConn, error) {
		if port == 1 {
			return nil, errors.New("nothing listens")
		}
		return <-u.servers, nil
	}}
	var sides sync.WaitGroup
	sides.Go(func() { _ = u.client.Run(near) }) // until the cut
	sides.Go(func() { _ = node.Run(far) })
	u.cut = func() {
		require.NoError(t, near.Close())
		sides.Wait()
	}
	t.Cleanup(u.cut)
	return u
}

func (u *tunnel) pair() (dialed, accepted *net.TCPConn) {
	listener, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(u.t, err)
	dialed, err = net.DialTCP("tcp4", nil, net.TCPAddrFromAddrPort(listener.Addr().(*net.TCPAddr).AddrPort()))
	require.NoError(u.t, err)
	accepted, err = listener.AcceptTCP()
	require.NoError(u.t, err)
	require.NoError(u.t, listener.Close())
	u.t.Cleanup(func() { _, _ = dialed.Close(), accepted.Close() }) // either may be closed
	return dialed, accepted
}

// connect returns the ends that the user's program and the service have.
func (u *tunnel) connect() (program, server *net.TCPConn) {
	program, accepted := u.pair()
	require.NoError(u.t, u.client.Forward(accepted, 80))
	dialed, server := u.pair()
	u.servers <- dialed
	return program, server
}

// pass sends data in one direction, and ends that.
func pass(t *testing.T, from, to *net.TCPConn, data []byte) {
	sent := make(chan error, 1)
	go func() {
		_, err := from.Write(data)
		sent <- errors.Join(err, from.CloseWrite())
	}()
	got, err := io.ReadAll(to)
	require.NoError(t, err)
	require.NoError(t, <-sent)
	require.True(t, bytes.Equal(data, got))
}

func TestEitherDirectionOutlastsTheOther(t *testing.T) {
	u, large := newTunnel(t), bytes.Repeat([]byte(rand.Text()), 4*window*maxData/26)
	program, server := u.connect()
	pass(t, program, server, large)
	pass(t, server, program, large)
	program, server = u.connect()
	pass(t, server, program, nil)
	pass(t, program, server, large)
}

func TestAConnectionThatNobodyReadsHoldsUpNoOther(t *testing.T) {
	u := newTunnel(t)
	stalled, server := u.connect()
	flooded := make(chan error)
	go func() {
		_, err := io.Copy(server, rand.Reader)
		flooded <- err
	}()
	for range 20 {
		program, other := u.connect()
		pass(t, other, program, make([]byte, window*maxData))
	}
	require.NoError(t, stalled.Close())
	require.Error(t, <-flooded)
}

func TestAFailureNeverLooksLikeAnEnd(t *testing.T) {
	u := newTunnel(t)
	isReset := func(conn *net.TCPConn, want string) {
		got, err := io.ReadAll(conn)
		require.ErrorIs(t, err, syscall.ECONNRESET)
		require.Equal(t, want, string(got))
	}
	program, accepted := u.pair()
	require.NoError(t, u.client.Forward(accepted, 1))
	isReset(program, "")
	require.Equal(t, "nothing listens", <-u.refusals)

	program, server := u.connect()
	_, err := io.WriteString(server, "denied")
	require.NoError(t, errors.Join(err, server.SetLinger(0), server.Close()))
	isReset(program, "denied")

	program, server = u.connect()
	u.cut()
	isReset(program, "")
	isReset(server, "")
	require.ErrorIs(t, u.client.Forward(accepted, 80), ErrEnded)
}

func TestTheLimitCountsOnlyOpenConnections(t *testing.T) {
	u := newTunnel(t)
	for range 3 * MaxConnections {
		program, server := u.connect()
		pass(t, program, server, nil)
		pass(t, server, program, nil)
	}
	u.client.carriers.Wait()
	for range MaxConnections {
		u.connect()
	}
	_, accepted := u.pair()
	require.ErrorContains(t, u.client.Forward(accepted, 80), "128 connections")
}

// FuzzFrames has a node whose connections are never made, so that nothing empties their inboxes.
func FuzzFrames(f *testing.F) {
	const opened = "o\x00\x00\x00\x01\x00\x02\x00\x50"
	f.Add([]byte(opened + opened + "r\x00\x00\x00\x01\x00\x00d\x00\x00\x00\x01\x00\x00"))
	f.Add([]byte(opened + "m\x00\x00\x00\x01\x00\x00"))
	f.Add(append([]byte(opened), bytes.Repeat([]byte("d\x00\x00\x00\x01\x00\x01x"), window+1)...))
	f.Fuzz(func(t *testing.T, frames []byte) {
		node := Link{Out: io.Discard, Dial: func(ctx context.Context, _ uint16) (*net.TCPConn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}}
		require.Error(t, node.Run(bytes.NewReader(frames)))
		require.Empty(t, node.streams)
	})
}
