package secureboot

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha512"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"math/big"
	"slices"
	"strings"
	"testing"
)

// A certifier issues certificates for short keys, which are quick to make.
type certifier struct{ t *testing.T }

func (c certifier) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// issue makes a self-signed certificate if issuer is nil.
func (c certifier) issue(name string, serial int64, issuer *certifiedKey) certifiedKey {
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	c.check(err)
	return c.certify(key, name, serial, issuer)
}

func (c certifier) certify(key crypto.Signer, name string, serial int64, issuer *certifiedKey) certifiedKey {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, SerialNumber: big.NewInt(serial), IsCA: true, BasicConstraintsValid: true}
	if issuer == nil {
		issuer = &certifiedKey{key, template}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, issuer.certificate, key.Public(), issuer.Signer)
	c.check(err)
	certificate, err := x509.ParseCertificate(der)
	c.check(err)
	return certifiedKey{key, certificate}
}

// parts are those of an Authenticode signature, which need not agree.
type parts struct {
	digest, covered []byte // the program's digest in the content, and in what the signature covers
	named, signer   certifiedKey
	carried         []byte
	signers         int
}

func (c certifier) encode(d parts) []byte {
	content := func(digest []byte) []byte {
		return slices.Concat(sequence(oid(oidPEImageData)), sequence(algorithm(oidSHA256), primitive(asn1.TagOctetString, digest)))
	}
	attributes := sequence(oid(oidMessageDigest), set(primitive(asn1.TagOctetString, sum256(content(d.covered)))))
	signature, err := d.signer.Sign(rand.Reader, sum256(set(attributes)), crypto.SHA256)
	c.check(err)
	serial, err := asn1.Marshal(d.named.certificate.SerialNumber)
	c.check(err)
	version := primitive(asn1.TagInteger, []byte{1})
	signer := sequence(version, sequence(d.named.certificate.RawIssuer, serial), algorithm(oidSHA256), tagged(0, attributes),
		algorithm(oidRSA), primitive(asn1.TagOctetString, signature))
	info := sequence(oid(oidIndirectData), tagged(0, sequence(content(d.digest))))
	data := sequence(version, set(algorithm(oidSHA256)), info, tagged(0, d.carried), set(slices.Repeat(signer, d.signers)))
	return sequence(oid(oidSignedData), tagged(0, data))
}

func raw(keys ...certifiedKey) (der []byte) {
	for _, key := range keys {
		der = append(der, key.certificate.Raw...)
	}
	return der
}

func TestWhichSignaturesTheFirmwareAccepts(t *testing.T) {
	c := certifier{t}
	root := c.issue("root", 1, nil)
	middle := c.issue("middle", 2, &root)
	leaf := c.issue("leaf", 3, &middle)
	stranger := c.issue("stranger", 3, nil)
	namesake := c.certify(stranger.Signer, "middle", 4, nil)
	renamed := c.certify(middle.Signer, "renamed", 5, nil)
	sibling := c.certify(stranger.Signer, "sibling", 6, &middle)

	digest, another := sum256([]byte("program")), sum256([]byte("another"))
	valid := parts{digest: digest, covered: digest, named: leaf, signer: leaf, carried: raw(leaf, middle), signers: 1}
	signed := func(change func(*parts)) [][]byte {
		d := valid
		change(&d)
		return [][]byte{c.encode(d)}
	}
	carrying := func(keys ...certifiedKey) [][]byte { return signed(func(d *parts) { d.carried = raw(keys...) }) }
	good, garbage := carrying(leaf, middle), [][]byte{{1, 2, 3}}
	foreign := signed(func(d *parts) { d.named, d.signer, d.carried = stranger, stranger, raw(stranger) })

	list := func(key certifiedKey) Database { return databaseOf(key.certificate) }
	one := func(kind string, data []byte) Database { return Database{{kind: kind, data: data}} }
	revoked := func(kind string, sum []byte) Database { return one(kind, slices.Concat(sum, make([]byte, 16))) }
	body := leaf.certificate.RawTBSCertificate
	sum384, sum512 := sha512.Sum384(body), sha512.Sum512(body)
	const untrusted, inDBX = "is not in db", "dbx revokes"

	for name, test := range map[string]struct {
		messages [][]byte
		db, dbx  Database
		refusal  string
	}{
		"the signer is in db":          {good, list(leaf), nil, ""},
		"its issuer is":                {good, list(middle), nil, ""},
		"the root is":                  {good, list(root), list(stranger), ""},
		"others are carried first":     {carrying(stranger, sibling, middle, leaf), list(root), nil, ""},
		"the issuer is carried first":  {carrying(middle, leaf), list(root), nil, ""},
		"a link is missing":            {carrying(leaf, stranger), list(root), nil, untrusted},
		"a link is forged":             {carrying(leaf, namesake), list(namesake), nil, untrusted},
		"a carried root is not in db":  {carrying(leaf, middle, root), list(stranger), nil, untrusted},
		"the issuer's key, renamed":    {good, list(renamed), nil, untrusted},
		"db has it as another kind":    {good, one(kindPKCS7, root.certificate.Raw), nil, untrusted},
		"db has a damaged certificate": {good, slices.Concat(one(kindX509, []byte("x")), list(root)), nil, ""},

		"the hash is in db":           {nil, one(kindSHA256, digest), nil, ""},
		"and a stranger has signed":   {foreign, one(kindSHA256, digest), nil, ""},
		"another hash is in db":       {nil, one(kindSHA256, another), nil, "not signed"},
		"the hash is of another kind": {nil, one(kindX509SHA256, digest), nil, "not signed"},

		"dbx has the hash":                 {good, slices.Concat(list(root), one(kindSHA256, digest)), one(kindSHA256, digest), "its hash is in dbx"},
		"dbx has another hash":             {good, list(root), one(kindSHA256, another), ""},
		"dbx has the signer":               {good, list(root), list(leaf), inDBX},
		"dbx has the root":                 {good, list(leaf), list(root), inDBX},
		"dbx has the signer's SHA-256":     {good, list(root), revoked(kindX509SHA256, sum256(body)), inDBX},
		"dbx has the signer's SHA-384":     {good, list(root), revoked(kindX509SHA384, sum384[:]), inDBX},
		"dbx has the signer's SHA-512":     {good, list(root), revoked(kindX509SHA512, sum512[:]), inDBX},
		"dbx has the root's hash":          {good, list(root), revoked(kindX509SHA256, sum256(root.certificate.RawTBSCertificate)), untrusted},
		"dbx has another signer's hash":    {good, list(root), revoked(kindX509SHA256, another), ""},
		"dbx revokes a second signature":   {slices.Concat(good, foreign), list(root), list(stranger), inDBX},
		"dbx overrides the hash in db":     {good, one(kindSHA256, digest), list(leaf), inDBX},
		"a good signature among bad ones":  {slices.Concat(garbage, good, foreign), list(root), nil, ""},
		"no PKCS #7":                       {garbage, list(root), nil, "malformed"},
		"no signer":                        {signed(func(d *parts) { d.signers = 0 }), list(root), nil, "malformed"},
		"two signers":                      {signed(func(d *parts) { d.signers = 2 }), list(root), nil, "malformed"},
		"SHA-1":                            {signed(func(d *parts) { d.digest = digest[:20] }), list(root), nil, "does not use SHA-256"},
		"the signature of another program": {signed(func(d *parts) { d.digest, d.covered = another, another }), list(root), nil, "modified after"},
		"with this program's digest":       {signed(func(d *parts) { d.covered = another }), list(root), nil, "is invalid"},
		"by another key than it names":     {signed(func(d *parts) { d.signer = stranger }), list(root), nil, "is invalid"},
		"without the signer's certificate": {carrying(middle), list(root), nil, "lacks a usable certificate"},
		"with a damaged certificate":       {signed(func(d *parts) { d.carried = append(raw(leaf), 0x30, 0) }), list(leaf), nil, "lacks a usable certificate"},
	} {
		err := Firmware{DB: test.db, DBX: test.dbx}.judge(digest, test.messages)
		got := ""
		if err != nil {
			got = err.Error()
		}
		if (got == "") != (test.refusal == "") || !strings.Contains(got, test.refusal) {
			t.Errorf("%s: got %q, want %q", name, got, test.refusal)
		}
	}
}
