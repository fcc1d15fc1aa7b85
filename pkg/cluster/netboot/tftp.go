package netboot

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/pin/tftp/v3"

	"github.com/corebox-os/corebox/pkg/node/liveimage"
)

// A TFTP client that stops acknowledging loses its place after tftpRetries+1 timeouts, and a
// slow one after maxTransferTime.
const (
	maxTFTPTransfers = 128
	tftpTimeout      = 2 * time.Second
	tftpRetries      = 8
	maxTransferTime  = 30 * time.Minute
)

// serveTFTP serves the one file that plain PXE needs, until ctx ends. It accepts no uploads.
func (s *Server) serveTFTP(ctx context.Context, conn *net.UDPConn) error {
	places := make(chan struct{}, maxTFTPTransfers)
	server := tftp.NewServer(func(path string, transfer io.ReaderFrom) error {
		select {
		case places <- struct{}{}:
			defer func() { <-places }()
			return s.sendTFTP(ctx, path, transfer)
		default:
			return errors.New("too many transfers")
		}
	}, nil)
	const headers = 20 + 8 + 4 // of IP, UDP and TFTP; firmware may not reassemble fragments
	server.SetBlockSize(s.link.mtu - headers)
	server.SetTimeout(tftpTimeout)
	server.SetRetries(tftpRetries)
	server.SetBackoff(func(int) time.Duration { return 0 })
	// Shutdown also waits for stalled transfers, which the process need not do before it exits.
	stop := context.AfterFunc(ctx, server.Shutdown)
	defer stop()
	return server.Serve(conn)
}

func (s *Server) sendTFTP(ctx context.Context, path string, transfer io.ReaderFrom) error {
	outgoing := transfer.(tftp.OutgoingTransfer) // the library's contract
	client := outgoing.RemoteAddr()
	host, name, err := s.resolve(client.AddrPort().Addr(), path)
	if err != nil || name != liveimage.EFI || !host.boots(s.Now()) {
		return errNoFile
	}
	file, err := s.open(host, name)
	if err != nil {
		return errNoFile
	}
	outgoing.SetSize(file.Size())
	ctx, cancel := context.WithTimeout(ctx, maxTransferTime)
	defer cancel()
	_, err = transfer.ReadFrom(contextReader{ctx, file})
	return err
}

type contextReader struct {
	ctx context.Context
	io.Reader
}

func (r contextReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.Reader.Read(p)
}
