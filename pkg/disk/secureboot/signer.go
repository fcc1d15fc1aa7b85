package secureboot

import (
	"crypto/x509"
	"io"
)

// SignerCertificate returns the signer of a program's first valid signature, or nil if it has none.
func SignerCertificate(r *io.SectionReader) *x509.Certificate {
	p, err := parseProgram(r)
	if err != nil {
		return nil
	}
	digest, _ := p.digest() // without it no signature is valid
	messages, _ := p.signatures()
	for _, message := range messages {
		s, err := verifyMessage(message, digest)
		if err == nil {
			return s.signer
		}
	}
	return nil
}

// Signer returns the common name of SignerCertificate, or "".
func Signer(r *io.SectionReader) string {
	certificate := SignerCertificate(r)
	if certificate == nil {
		return ""
	}
	return certificate.Subject.CommonName
}
