package bulk

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func noise(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

type countingWriter struct {
	data   []byte
	writes int
}

func (w *countingWriter) Write(p []byte) (int, error) {
	w.data, w.writes = append(w.data, p...), w.writes+1
	return len(p), nil
}

func TestPiecesGrowOnlyWithTheTraffic(t *testing.T) {
	data, to := noise(10*MaxPiece), new(countingWriter)
	written, err := Copy(to, bytes.NewReader(data))
	require.NoError(t, err)
	require.EqualValues(t, len(data), written)
	require.True(t, bytes.Equal(data, to.data))
	require.Less(t, to.writes, 20)

	slow := NewReader(iotest.OneByteReader(bytes.NewReader(data[:3*minPiece])))
	require.NoError(t, iotest.TestReader(slow, data[:3*minPiece]))
	require.Len(t, slow.buffer, minPiece)
}

func TestAnErrorComesAfterItsData(t *testing.T) {
	broken := func() io.Reader {
		return iotest.DataErrReader(io.MultiReader(strings.NewReader("last"), iotest.ErrReader(os.ErrClosed)))
	}
	var to bytes.Buffer
	_, err := Copy(&to, broken())
	require.ErrorIs(t, err, os.ErrClosed)
	require.Equal(t, "last", to.String())
	read, err := io.ReadAll(NewReader(broken()))
	require.ErrorIs(t, err, os.ErrClosed)
	require.Equal(t, "last", string(read))
}

func TestNothingIsHeldBackDuringARead(t *testing.T) {
	var to bytes.Buffer
	buffered := bufio.NewWriter(&to)
	_, _ = buffered.WriteString("prompt")
	_, err := FlushFirst(strings.NewReader("x"), buffered).Read(make([]byte, 1))
	require.NoError(t, err)
	require.Equal(t, "prompt", to.String())
}

// A countingConn fails its next write once if it has a failure.
type countingConn struct {
	net.Conn
	writes  int
	failure error
}

func (c *countingConn) Write(p []byte) (int, error) {
	c.writes++
	if failure := c.failure; failure != nil {
		c.failure = nil
		return 0, failure
	}
	return c.Conn.Write(p)
}

func TestRecordsLeaveTogether(t *testing.T) {
	withCertificate := httptest.NewTLSServer(nil)
	withCertificate.Close()
	near, far := net.Pipe()
	counted := &countingConn{Conn: near}
	server, client := tls.Server(&corked{Conn: counted}, withCertificate.TLS), tls.Client(far, &tls.Config{InsecureSkipVerify: true})
	received := make(chan []byte)
	go func() {
		data, _ := io.ReadAll(client) // the connection ends without a goodbye
		received <- data
	}()
	require.NoError(t, server.Handshake())
	joined, data, before := JoinRecords(server), noise(MaxPiece), counted.writes
	_, err := joined.Write(data)
	require.NoError(t, err)
	require.Equal(t, 1, counted.writes-before)

	counted.failure = errors.New("timeout")
	for range 2 {
		_, err = joined.Write([]byte("lost"))
		require.ErrorContains(t, err, "timeout")
	}
	require.NoError(t, near.Close())
	require.True(t, bytes.Equal(data, <-received))
}
