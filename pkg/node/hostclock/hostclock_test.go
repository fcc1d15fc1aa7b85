package hostclock

import (
	"encoding/binary"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestTimestamp(t *testing.T) {
	require.Equal(t, uint64(0x83aa7e80_80000000), timestamp(time.Unix(0, 5e8)))
	require.Zero(t, timestamp(time.Date(2036, 2, 7, 6, 28, 16, 0, time.UTC)))
}

// TestDefaults of scripts/e2e/vm has systemd-timesyncd for a client, and a real PTP clock.
func TestOnlyARequestWithAReadableClockIsAnswered(t *testing.T) {
	server, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	defer func() { _ = server.Close() }()
	raw, err := server.SyscallConn()
	require.NoError(t, err)
	require.NoError(t, raw.Control(func(fd uintptr) {
		require.NoError(t, unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1))
	}))
	client, err := net.Dial("udp4", server.LocalAddr().String())
	require.NoError(t, err)
	defer func() { _ = client.Close() }()
	ask := func(flags byte, size int, offset func() (time.Duration, error)) error {
		request := make([]byte, 48)
		request[0] = flags
		copy(request[40:], "transmit")
		_, err := client.Write(request[:size])
		require.NoError(t, err)
		return answer(server, offset)
	}
	inAnHour := func() (time.Duration, error) { return time.Hour, nil }

	require.NoError(t, ask(0x23, 47, inAnHour))
	require.NoError(t, ask(0x24, 48, inAnHour))
	require.ErrorContains(t, ask(0x23, 48, func() (time.Duration, error) { return offsetOf(os.DevNull) }), "cannot read")
	before := timestamp(time.Now().Add(time.Hour))
	require.NoError(t, ask(0x1b, 48, inAnHour))
	after := timestamp(time.Now().Add(time.Hour))

	response := make([]byte, 100)
	size, err := client.Read(response)
	require.NoError(t, err)
	require.Equal(t, 48, size)
	require.Equal(t, []byte{0x1c, 1}, response[:2], "the first response is to the last request, of version 3")
	require.Equal(t, "transmit", string(response[24:32]))
	for _, at := range []int{32, 40} {
		require.GreaterOrEqual(t, binary.BigEndian.Uint64(response[at:]), before)
		require.LessOrEqual(t, binary.BigEndian.Uint64(response[at:]), after)
	}
}
