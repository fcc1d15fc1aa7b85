package tlsfile

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// verify does what crypto/tls does, with the authorities of now.
func verify(state tls.ConnectionState, authorities *x509.CertPool) error {
	options := x509.VerifyOptions{Roots: authorities, DNSName: state.ServerName, Intermediates: x509.NewCertPool()}
	for _, cert := range state.PeerCertificates[1:] {
		options.Intermediates.AddCert(cert)
	}
	_, err := state.PeerCertificates[0].Verify(options)
	return err
}

// verifyServer is verify for a server's name that may be an IP address, to which the rule for
// incoming connections applies.
func (k *Keeper) verifyServer(state tls.ConnectionState, authorities *x509.CertPool) error {
	dialed, notAddress := netip.ParseAddr(state.ServerName)
	if notAddress != nil {
		return verify(state, authorities)
	}
	state.ServerName = ""
	if err := verify(state, authorities); err != nil || !k.config.CheckAddress {
		return err
	}
	return checkAddress(context.Background(), state.PeerCertificates[0], &net.TCPAddr{IP: dialed.AsSlice()})
}

// admit says whether a verified certificate is among those that may come.
func (k *Keeper) admit(now *content, chain []*x509.Certificate) error {
	for _, cert := range chain {
		if now.revoked[cert.SerialNumber.String()] {
			return fmt.Errorf("certificate %x was revoked", cert.SerialNumber)
		}
	}
	named := func(host string) bool { return chain[0].VerifyHostname(host) == nil }
	if len(k.config.Names) > 0 && !slices.Contains(k.config.Names, chain[0].Subject.CommonName) ||
		len(k.config.Hosts) > 0 && !slices.ContainsFunc(k.config.Hosts, named) {
		return errors.New("client certificate authentication failed")
	}
	return nil
}

// checkAddress says whether a certificate is for the address that it comes from, so that a
// member's certificate is of no use elsewhere. One without addresses is good everywhere.
func checkAddress(ctx context.Context, cert *x509.Certificate, from net.Addr) error {
	address, ok := from.(*net.TCPAddr)
	if !ok || len(cert.IPAddresses) == 0 && len(cert.DNSNames) == 0 {
		return nil
	}
	host := address.IP.String()
	err := cert.VerifyHostname(host)
	if err == nil || len(cert.DNSNames) == 0 {
		return err
	}
	var names []string // of the address, asked for when there is a wildcard
	for _, name := range cert.DNSNames {
		if domain, wild := strings.CutPrefix(name, "*"); wild {
			if names == nil {
				names, _ = net.DefaultResolver.LookupAddr(ctx, host)
			}
			if slices.ContainsFunc(names, func(n string) bool { return strings.HasSuffix(strings.TrimSuffix(n, "."), domain) }) {
				return nil
			}
			continue
		}
		if addresses, _ := net.DefaultResolver.LookupHost(ctx, name); slices.Contains(addresses, host) {
			return nil
		}
	}
	return fmt.Errorf("tls: %q does not match any of DNSNames %q", host, cert.DNSNames)
}
