package secureboot

import (
	"crypto/x509"
	"encoding/asn1"
	"io"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// Authority returns the entry of db with which the firmware would verify a program, or nil. It
// is an EFI_SIGNATURE_DATA, as the firmware measures it into PCR 7. Unlike Check, Authority does
// not read the whole program to see whether that was modified.
func (f Firmware) Authority(r *io.SectionReader) []byte {
	p, err := parseProgram(r)
	if err != nil {
		return nil
	}
	messages, _ := p.signatures() // a damaged one vouches for nothing
	for _, message := range messages {
		s, err := verifyMessage(message, signedDigest(message))
		if err != nil {
			continue
		}
		verifies := func(e entry) bool {
			return slices.ContainsFunc(Database{e}.certificates(), func(c *x509.Certificate) bool { return s.leadsTo(c) && !f.DBX.hasHashOf(c) })
		}
		if i := slices.IndexFunc(f.DB, verifies); i >= 0 {
			return f.DB[i].signatureData()
		}
	}
	digest, _ := p.digest() // without it no entry matches
	if i := slices.IndexFunc(f.DB, func(e entry) bool { return Database{e}.has(kindSHA256, digest) }); i >= 0 {
		return f.DB[i].signatureData()
	}
	return nil
}

// signedDigest returns the hash of the program that a signature claims to be for.
func signedDigest(der []byte) []byte {
	var m message
	var content indirectData
	_, _ = asn1.Unmarshal(der, &m) // verifyMessage reports both errors
	_, _ = asn1.Unmarshal(m.Data.Info.Content.Bytes, &content)
	return content.Digest.Value
}

// OwnAuthorities returns, in the form of Authority, the keys that Generate and Rotate have made.
func (d Database) OwnAuthorities() (entries [][]byte) {
	return lists.Map(lists.Filter(d, entry.isOwn), entry.signatureData)
}

func (e entry) signatureData() []byte { return slices.Concat([]byte(e.owner), e.data) }

// Value returns what the variable holds after the update.
func (u Update) Value() []byte { return u.value }
