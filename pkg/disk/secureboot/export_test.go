package secureboot

import (
	"crypto"
	"crypto/x509"
	"time"
)

// The kinds of entry.
const (
	KindX509       = kindX509
	KindSHA256     = kindSHA256
	KindX509SHA256 = kindX509SHA256
)

func Entry(kind string, data []byte) Database { return Database{{kind, owner, data}} }

func (d Database) Bytes() []byte { return d.bytes() }

func ParseUpdate(data []byte) (Update, error) { return parseUpdate(DB, data) }

func ParseVendors(data []byte) Database { return parseVendors(data) }

func SignWith(program []byte, key crypto.Signer, certificate *x509.Certificate) ([]byte, error) {
	return signProgram(program, certifiedKey{key, certificate})
}

func Digest(data []byte) ([]byte, error) {
	p, err := parseProgram(section(data))
	if err != nil {
		return nil, err
	}
	return p.digest()
}

func (u Update) Time() time.Time { return u.time }
