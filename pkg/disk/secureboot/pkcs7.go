package secureboot

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"math/big"
	"slices"
)

// Object identifiers, as the contents of their DER encoding.
const (
	oidData          = "\x2a\x86\x48\x86\xf7\x0d\x01\x07\x01"     // 1.2.840.113549.1.7.1
	oidSignedData    = "\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02"     // 1.2.840.113549.1.7.2
	oidContentType   = "\x2a\x86\x48\x86\xf7\x0d\x01\x09\x03"     // 1.2.840.113549.1.9.3
	oidMessageDigest = "\x2a\x86\x48\x86\xf7\x0d\x01\x09\x04"     // 1.2.840.113549.1.9.4
	oidRSA           = "\x2a\x86\x48\x86\xf7\x0d\x01\x01\x01"     // 1.2.840.113549.1.1.1
	oidSHA256        = "\x60\x86\x48\x01\x65\x03\x04\x02\x01"     // 2.16.840.1.101.3.4.2.1
	oidIndirectData  = "\x2b\x06\x01\x04\x01\x82\x37\x02\x01\x04" // 1.3.6.1.4.1.311.2.1.4
	oidPEImageData   = "\x2b\x06\x01\x04\x01\x82\x37\x02\x01\x0f" // 1.3.6.1.4.1.311.2.1.15
)

// A certifiedKey is an RSA key with its certificate.
type certifiedKey struct {
	crypto.Signer
	certificate *x509.Certificate
}

func element(class, tag int, compound bool, parts ...[]byte) []byte {
	der, _ := asn1.Marshal(asn1.RawValue{Class: class, Tag: tag, IsCompound: compound, Bytes: slices.Concat(parts...)}) // raw values always marshal
	return der
}

func sequence(parts ...[]byte) []byte {
	return element(asn1.ClassUniversal, asn1.TagSequence, true, parts...)
}

func set(parts ...[]byte) []byte { return element(asn1.ClassUniversal, asn1.TagSet, true, parts...) }

func tagged(tag int, parts ...[]byte) []byte {
	return element(asn1.ClassContextSpecific, tag, true, parts...)
}

func primitive(tag int, content []byte) []byte {
	return element(asn1.ClassUniversal, tag, false, content)
}

func oid(content string) []byte { return primitive(asn1.TagOID, []byte(content)) }

func algorithm(id string) []byte { return sequence(oid(id), asn1.NullBytes) }

func sum256(parts ...[]byte) []byte {
	sum := sha256.New()
	for _, part := range parts {
		sum.Write(part)
	}
	return sum.Sum(nil)
}

// signedData is the SignedData of RFC 2315, with one signer who signs a digest. It has no time,
// so the same input always gives the same bytes. attributes may be nil.
func signedData(contentInfo, attributes, digest []byte, key certifiedKey) ([]byte, error) {
	signature, err := key.Sign(rand.Reader, digest, crypto.SHA256)
	if err != nil {
		return nil, err
	}
	serial, err := asn1.Marshal(key.certificate.SerialNumber)
	if err != nil {
		return nil, err
	}
	version := primitive(asn1.TagInteger, []byte{1})
	signer := sequence(version, sequence(key.certificate.RawIssuer, serial), algorithm(oidSHA256), attributes,
		algorithm(oidRSA), primitive(asn1.TagOctetString, signature))
	return sequence(version, set(algorithm(oidSHA256)), contentInfo, tagged(0, key.certificate.Raw), set(signer)), nil
}

// signDigest returns the Authenticode signature of a program with a digest.
func signDigest(digest []byte, key certifiedKey) ([]byte, error) {
	noFlags := primitive(asn1.TagBitString, []byte{0})
	noFile := tagged(0, tagged(2, element(asn1.ClassContextSpecific, 0, false)))
	content := slices.Concat(
		sequence(oid(oidPEImageData), sequence(noFlags, noFile)),
		sequence(algorithm(oidSHA256), primitive(asn1.TagOctetString, digest)))
	attributes := slices.Concat(
		sequence(oid(oidContentType), set(oid(oidIndirectData))),
		sequence(oid(oidMessageDigest), set(primitive(asn1.TagOctetString, sum256(content)))))
	data, err := signedData(sequence(oid(oidIndirectData), tagged(0, sequence(content))), tagged(0, attributes), sum256(set(attributes)), key)
	if err != nil {
		return nil, err
	}
	return sequence(oid(oidSignedData), tagged(0, data)), nil
}

// A message is an Authenticode signature as it is read.
type message struct {
	Type asn1.ObjectIdentifier
	Data struct {
		Version    int
		Algorithms asn1.RawValue
		Info       struct {
			Type    asn1.ObjectIdentifier
			Content asn1.RawValue `asn1:"tag:0"` // holds an indirectData
		}
		Certificates asn1.RawValue `asn1:"optional,tag:0"`
		Revocations  asn1.RawValue `asn1:"optional,tag:1"`
		Signers      []signerInfo  `asn1:"set"`
	} `asn1:"explicit,tag:0"`
}

type indirectData struct {
	Image  asn1.RawValue
	Digest struct {
		Algorithm pkix.AlgorithmIdentifier
		Value     []byte
	}
}

type signerInfo struct {
	Version int
	ID      struct {
		Issuer asn1.RawValue
		Serial *big.Int
	}
	Digest     pkix.AlgorithmIdentifier
	Attributes asn1.RawValue `asn1:"tag:0"`
	Algorithm  pkix.AlgorithmIdentifier
	Signature  []byte
}

// A signature is one that is valid for a program. It does not say that its signer is trusted.
type signature struct {
	signer  *x509.Certificate
	carried []*x509.Certificate // all certificates of the message
}

// verifyMessage accepts a signature by RSA and SHA-256, which is all that firmware must support.
func verifyMessage(der, digest []byte) (signature, error) {
	var m message
	if _, err := asn1.Unmarshal(der, &m); err != nil || len(m.Data.Signers) != 1 {
		return signature{}, errors.New("its signature is malformed")
	}
	var content indirectData
	if _, err := asn1.Unmarshal(m.Data.Info.Content.Bytes, &content); err != nil {
		return signature{}, errors.New("its signature is malformed")
	}
	info := m.Data.Signers[0]
	if len(content.Digest.Value) != sha256.Size {
		return signature{}, errors.New("its signature does not use SHA-256")
	}
	if !bytes.Equal(content.Digest.Value, digest) {
		return signature{}, errors.New("it was modified after it was signed")
	}
	carried, err := x509.ParseCertificates(m.Data.Certificates.Bytes)
	i := slices.IndexFunc(carried, func(c *x509.Certificate) bool {
		return bytes.Equal(c.RawIssuer, info.ID.Issuer.FullBytes) && c.SerialNumber.Cmp(info.ID.Serial) == 0
	})
	if err != nil || i < 0 {
		return signature{}, errors.New("its signature lacks a usable certificate")
	}
	var fields asn1.RawValue
	_, err = asn1.Unmarshal(m.Data.Info.Content.Bytes, &fields)
	attribute := sequence(oid(oidMessageDigest), set(primitive(asn1.TagOctetString, sum256(fields.Bytes))))
	coversContent := err == nil && bytes.Contains(info.Attributes.Bytes, attribute)
	if !coversContent || carried[i].CheckSignature(x509.SHA256WithRSA, set(info.Attributes.Bytes), info.Signature) != nil {
		return signature{}, errors.New("its signature is invalid")
	}
	return signature{signer: carried[i], carried: carried}, nil
}

// leadsTo reports whether the signer is a certificate, or was issued by it through the carried
// ones. Like firmware, which has no trusted clock, it ignores dates.
func (s signature) leadsTo(anchor *x509.Certificate) bool {
	issued := func(child, parent *x509.Certificate) bool {
		return bytes.Equal(child.RawIssuer, parent.RawSubject) && child.CheckSignatureFrom(parent) == nil
	}
	current := s.signer
	for range s.carried {
		if current.Equal(anchor) || issued(current, anchor) {
			return true
		}
		i := slices.IndexFunc(s.carried, func(c *x509.Certificate) bool { return c != current && issued(current, c) })
		if i < 0 {
			break
		}
		current = s.carried[i]
	}
	return false
}
