package takeover

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
)

// A Former cluster is one that a server is about to take the place of.
type Former struct {
	// CAs are PEM. They tell its nodes from other servers, which may have their addresses by now.
	CAs string
	// Ports are where its nodes show their certificates.
	Ports []netip.AddrPort
}

// Answering returns the addresses at which the cluster answers this host or a server. It only begins a TLS handshake there.
func (f Former) Answering(ctx context.Context, server Login) ([]netip.Addr, error) {
	own := make(chan []netip.Addr, 1)
	go func() { own <- f.answering(ctx) }()
	text, _ := json.Marshal(f) // no field can fail
	output, err := server.helper(ctx, bytes.NewReader(text), "former")
	var all []netip.Addr
	if err == nil {
		err = json.Unmarshal(lastLine(output), &all)
	}
	all = append(all, <-own...)
	if err != nil {
		return nil, fmt.Errorf("cannot tell whether the old cluster answers: %w", err)
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all), nil
}

func (f Former) answering(ctx context.Context) []netip.Addr {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	found := make([]netip.Addr, len(f.Ports))
	var probes sync.WaitGroup
	for i, port := range f.Ports {
		probes.Go(func() {
			if f.answersAt(ctx, port) {
				found[i] = port.Addr()
			}
		})
	}
	probes.Wait()
	return slices.DeleteFunc(found, func(address netip.Addr) bool { return !address.IsValid() })
}

func (f Former) answersAt(ctx context.Context, port netip.AddrPort) bool {
	dialer := tls.Dialer{Config: &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true}} // the chain is verified below
	conn, err := dialer.DialContext(ctx, "tcp", port.String())
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }() // nothing was sent
	chain := conn.(*tls.Conn).ConnectionState().PeerCertificates
	roots := pki.Certificates(f.CAs)
	_, err = chain[0].Verify(x509.VerifyOptions{Roots: pki.Pool(roots), Intermediates: pki.Pool(chain[1:]), CurrentTime: chain[0].NotBefore})
	return err == nil
}
