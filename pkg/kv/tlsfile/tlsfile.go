// Package tlsfile secures connections with certificates from files, and follows the files:
// certificates, authorities and revocations that were replaced count from the next connection
// on. It asks of a certificate what etcd's options say. Package daemon uses it for clients
// and for the other members.
package tlsfile

import (
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/sirupsen/logrus"
)

// Config names the files and says whom to believe.
type Config struct {
	Cert, Key             string
	ClientCert, ClientKey string // to show as a client; Cert and Key when empty
	CA, Revoked           string
	RequireCert           bool // also done when there is a CA
	// Of a certificate that comes, the common name has to be one of Names or it has to be
	// for one of Hosts. Any will do when both are empty.
	Names, Hosts []string
	CheckAddress bool // it has to be for the address that it comes from, or that was dialed
	SelfSigned   bool // everybody made their own certificate, so there is nothing to verify

	MinVersion, MaxVersion uint16
	CipherSuites           []uint16
}

// A Keeper has what stands in the files now.
type Keeper struct {
	config Config
	log    *logrus.Entry
	files  files
}

// New reads the files once, so that what is wrong with them is known from the beginning.
func New(config Config, log *logrus.Entry) (*Keeper, error) {
	switch {
	case config.Cert == "" || config.Key == "":
		return nil, errors.New("cannot use TLS: a certificate and its key are both needed")
	case (config.ClientCert == "") != (config.ClientKey == ""):
		return nil, errors.New("cannot use TLS: a client certificate and its key are both needed")
	case len(config.Names) > 0 && len(config.Hosts) > 0:
		return nil, errors.New("cannot use TLS: allowed common names and allowed hostnames are mutually exclusive")
	}
	k := &Keeper{config: config, log: log}
	if err := k.files.read(config); err != nil {
		return nil, err
	}
	return k, nil
}

// Server is for connections that come in. protocols chooses from what the other side offers
// to speak (RFC 7301); nil when that is not asked.
func (k *Keeper) Server(protocols func(offered []string) []string) *tls.Config {
	return &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		now := k.files.now(k.config, k.log)
		c := k.base()
		c.Certificates, c.ClientCAs = []tls.Certificate{now.cert}, now.authorities
		if protocols != nil {
			c.NextProtos = protocols(hello.SupportedProtos)
		}
		if k.config.CA != "" || k.config.RequireCert {
			c.ClientAuth = tls.RequireAndVerifyClientCert
		}
		from := hello.Conn.RemoteAddr()
		c.VerifyConnection = func(state tls.ConnectionState) error {
			if len(state.PeerCertificates) == 0 {
				return nil
			}
			if err := k.admit(now, state.PeerCertificates); err != nil {
				return err
			}
			if k.config.CheckAddress {
				return checkAddress(hello.Context(), state.PeerCertificates[0], from)
			}
			return nil
		}
		return c, nil
	}}
}

// Client is for connections that go out, to hosts whose certificate the CA has signed.
// The certificate must have the DNS name that is dialed. With CheckAddress, it must be for the IP
// address that is dialed, but only if the dialer passes that to VerifyConnection as the server's
// name, as package peer does: crypto/tls does not.
func (k *Keeper) Client() *tls.Config {
	c := k.base()
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return &k.files.now(k.config, k.log).clientCert, nil
	}
	// crypto/tls would verify against the authorities of today, for ever.
	c.InsecureSkipVerify = true
	if !k.config.SelfSigned {
		c.VerifyConnection = func(state tls.ConnectionState) error {
			now := k.files.now(k.config, k.log)
			if err := k.verifyServer(state, now.authorities); err != nil {
				return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
			}
			return k.admit(now, state.PeerCertificates)
		}
	}
	return c
}

func (k *Keeper) base() *tls.Config {
	return &tls.Config{MinVersion: k.config.MinVersion, MaxVersion: k.config.MaxVersion, CipherSuites: k.config.CipherSuites}
}

// Version returns the number of a version of TLS, as TLS1.3; 0, for Go's choice, of "".
func Version(name string) (uint16, error) {
	switch name {
	case "":
		return 0, nil
	case "TLS1.2":
		return tls.VersionTLS12, nil
	case "TLS1.3":
		return tls.VersionTLS13, nil
	}
	return 0, fmt.Errorf("unknown TLS version %q: use TLS1.2 or TLS1.3", name)
}

// CipherSuites returns the numbers of ciphers, by Go's names.
func CipherSuites(names []string) ([]uint16, error) {
	ids := map[string]uint16{
		"TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305":   tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256, // without the end in Go 1.13
		"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305": tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
	}
	for _, suite := range append(tls.CipherSuites(), tls.InsecureCipherSuites()...) {
		ids[suite.Name] = suite.ID
	}
	var all []uint16
	for _, name := range names {
		id, ok := ids[name]
		if !ok {
			return nil, fmt.Errorf("unexpected TLS cipher suite %q", name)
		}
		all = append(all, id)
	}
	return all, nil
}
