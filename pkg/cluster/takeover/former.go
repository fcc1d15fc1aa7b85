package takeover

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
)

// A Former cluster is one that a server is about to take the place of.
type Former struct {
	// CAs are PEM. They tell its nodes from other servers, which may have their addresses by now.
	CAs string
	// Ports are where its nodes show their certificates.
	Ports []netip.AddrPort
	// SSHPorts are where a lone node, which may have closed its Ports, shows one of HostKeys. These are fingerprints.
	SSHPorts []netip.AddrPort
	HostKeys []string
}

// Answering returns the addresses at which the cluster answers this host or a server. It only begins a handshake there.
func (f Former) Answering(ctx context.Context, server Login) ([]netip.Addr, error) {
	if len(f.SSHPorts) > 0 {
		loopback := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), uint16(server.port))
		itself, err := Former{HostKeys: f.HostKeys, SSHPorts: []netip.AddrPort{loopback}}.answeringTo(ctx, server)
		if err != nil {
			return nil, err
		}
		if len(itself) > 0 { // the server is the old node, and has kept its host keys through a reset
			f.SSHPorts = nil
		}
	}
	own := make(chan []netip.Addr, 1)
	go func() { own <- f.answering(ctx) }()
	all, err := f.answeringTo(ctx, server)
	all = append(all, <-own...)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all), nil
}

func (f Former) answeringTo(ctx context.Context, server Login) (all []netip.Addr, err error) {
	text, _ := json.Marshal(f) // no field can fail
	output, err := server.helper(ctx, bytes.NewReader(text), "former")
	if err == nil {
		err = json.Unmarshal(lastLine(output), &all)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot tell whether the old cluster answers: %w", err)
	}
	return all, nil
}

func (f Former) answering(ctx context.Context) []netip.Addr {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	found := make([]netip.Addr, len(f.Ports)+len(f.SSHPorts))
	var probes sync.WaitGroup
	for i, port := range slices.Concat(f.Ports, f.SSHPorts) {
		answers := f.answersAt
		if i >= len(f.Ports) {
			answers = f.showsHostKey
		}
		probes.Go(func() {
			if answers(ctx, port) {
				found[i] = port.Addr()
			}
		})
	}
	probes.Wait()
	return slices.DeleteFunc(found, func(address netip.Addr) bool { return !address.IsValid() })
}

// showsHostKey ends the handshake when the server has proved that it has its key, and so before any login.
func (f Former) showsHostKey(ctx context.Context, port netip.AddrPort) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", port.String())
	if err != nil {
		return false
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // otherwise the failed handshake closes it
	isKnown := errors.New("the key is the old node's")
	_, _, _, err = ssh.NewClientConn(conn, port.String(), &ssh.ClientConfig{HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
		if certificate, isCertificate := key.(*ssh.Certificate); isCertificate {
			key = certificate.Key
		}
		if slices.Contains(f.HostKeys, ssh.FingerprintSHA256(key)) {
			return isKnown
		}
		return errors.New("the key is another server's")
	}})
	return errors.Is(err, isKnown)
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
