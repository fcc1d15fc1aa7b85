// Package revocation reads the file of RevokedKeys: public keys, one a line, or a key revocation
// list as ssh-keygen -k writes it (PROTOCOL.krl in OpenSSH's source).
package revocation

import (
	"bytes"
	"crypto/sha1"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/big"
	"slices"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/ssh"
)

const magic = "SSHKRL\n\x00"

// The types of a list's sections, and of the subsections of a section about certificates.
const (
	sectionCertificates = 1
	sectionKeys         = 2
	sectionSHA1         = 3
	sectionSHA256       = 5

	partSerials = 0x20
	partRange   = 0x21
	partBitmap  = 0x22
	partKeyIDs  = 0x23
)

var errDamaged = errors.New("the key revocation list is damaged")

// A List says which keys and certificates are revoked. The zero value revokes none.
type List struct {
	keys        map[string]bool // keys in wire format, and their SHA-1 and SHA-256 digests
	authorities []authority
}

// An authority is what is revoked among the certificates of one CA.
type authority struct {
	key     []byte // empty: any CA
	ranges  [][2]uint64
	bitmaps []bitmap
	keyIDs  []string
}

type bitmap struct {
	first uint64
	bits  *big.Int
}

// Parse reads a file. Whatever it does not understand is an error, for that may revoke a key.
func Parse(text []byte) (List, error) {
	l := List{keys: map[string]bool{}}
	if body, isBinary := bytes.CutPrefix(text, []byte(magic)); isBinary {
		err := l.readBinary(body)
		return l, err
	}
	number := 0
	for line := range bytes.Lines(text) {
		number++
		line = bytes.TrimSpace(line)
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		key, _, options, _, err := ssh.ParseAuthorizedKey(line)
		if err != nil || len(options) > 0 {
			return l, fmt.Errorf("line %d is not a public key", number)
		}
		if certificate, ok := key.(*ssh.Certificate); ok {
			key = certificate.Key
		}
		l.keys[string(key.Marshal())] = true
	}
	return l, nil
}

func (l *List) readBinary(s cryptobyte.String) error {
	const versionDateAndFlags = 3 * 8
	var format uint32
	var reserved, comment cryptobyte.String
	if !s.ReadUint32(&format) || !s.Skip(versionDateAndFlags) || !readString(&s, &reserved) || !readString(&s, &comment) {
		return errDamaged
	}
	if format != 1 {
		return fmt.Errorf("the key revocation list has the unknown format %d", format)
	}
	for !s.Empty() {
		var kind uint8
		var section cryptobyte.String
		if !s.ReadUint8(&kind) || !readString(&s, &section) {
			return errDamaged
		}
		var ok bool
		switch kind {
		case sectionCertificates:
			ok = l.readCertificates(section)
		case sectionKeys, sectionSHA1, sectionSHA256:
			ok = eachString(section, func(item string) { l.keys[item] = true })
		default:
			return fmt.Errorf("the key revocation list has a section of the unsupported type %d", kind)
		}
		if !ok {
			return errDamaged
		}
	}
	return nil
}

func (l *List) readCertificates(s cryptobyte.String) bool {
	var key, reserved cryptobyte.String
	if !readString(&s, &key) || !readString(&s, &reserved) {
		return false
	}
	a := authority{key: key}
	for !s.Empty() {
		var kind uint8
		var part cryptobyte.String
		if !s.ReadUint8(&kind) || !readString(&s, &part) || !a.readPart(kind, part) {
			return false
		}
	}
	l.authorities = append(l.authorities, a)
	return true
}

func (a *authority) readPart(kind uint8, s cryptobyte.String) bool {
	var first, last uint64
	switch kind {
	case partSerials:
		for s.ReadUint64(&first) {
			a.ranges = append(a.ranges, [2]uint64{first, first})
		}
	case partRange:
		if !s.ReadUint64(&first) || !s.ReadUint64(&last) {
			return false
		}
		a.ranges = append(a.ranges, [2]uint64{first, last})
	case partBitmap:
		var bits cryptobyte.String
		if !s.ReadUint64(&first) || !readString(&s, &bits) {
			return false
		}
		a.bitmaps = append(a.bitmaps, bitmap{first, new(big.Int).SetBytes(bits)})
	case partKeyIDs:
		return eachString(s, func(id string) { a.keyIDs = append(a.keyIDs, id) })
	default:
		return false
	}
	return s.Empty()
}

func readString(s, into *cryptobyte.String) bool {
	var length uint32
	return s.ReadUint32(&length) && s.ReadBytes((*[]byte)(into), int(length))
}

func eachString(s cryptobyte.String, use func(string)) bool {
	for !s.Empty() {
		var item cryptobyte.String
		if !readString(&s, &item) {
			return false
		}
		use(string(item))
	}
	return true
}

// Revokes reports whether a key is revoked. A certificate also is when its key or its CA's is.
func (l List) Revokes(key ssh.PublicKey) bool {
	if certificate, ok := key.(*ssh.Certificate); ok {
		isListed := slices.ContainsFunc(l.authorities, func(a authority) bool { return a.revokes(certificate) })
		return isListed || l.Revokes(certificate.Key) || l.Revokes(certificate.SignatureKey)
	}
	wire := key.Marshal()
	short, long := sha1.Sum(wire), sha256.Sum256(wire)
	return l.keys[string(wire)] || l.keys[string(short[:])] || l.keys[string(long[:])]
}

func (a authority) revokes(c *ssh.Certificate) bool {
	if len(a.key) > 0 && !bytes.Equal(a.key, c.SignatureKey.Marshal()) {
		return false
	}
	inRange := func(r [2]uint64) bool { return r[0] <= c.Serial && c.Serial <= r[1] }
	inBitmap := func(b bitmap) bool {
		offset := c.Serial - b.first
		return c.Serial >= b.first && offset < uint64(b.bits.BitLen()) && b.bits.Bit(int(offset)) == 1
	}
	return slices.Contains(a.keyIDs, c.KeyId) || slices.ContainsFunc(a.ranges, inRange) || slices.ContainsFunc(a.bitmaps, inBitmap)
}
