// Package token encodes join tokens. It does no I/O and has no clock.
package token

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"net/netip"
	"strings"
	"time"
)

// The limits of a token.
const (
	MaxPeers = 16
	MaxUses  = 100_000
	MaxTTL   = 366 * 24 * time.Hour

	maxLength = 8 << 10
	prefix    = "cbx1."
)

// A Token lets nodes join one cluster.
type Token struct {
	Peers   []string // addresses or host names
	Expires time.Time
	Uses    int
	Secret  [16]byte
	// CA is the SHA-256 of the CA's certificate. It is zero in a founding token, which was made
	// before its cluster; the first peer then initializes the cluster.
	CA [sha256.Size]byte
}

// Founding returns a token for a cluster that does not exist yet.
func Founding(peers []string, uses int, expires time.Time) (Token, error) {
	t := Token{Peers: peers, Uses: uses, Expires: expires.Truncate(time.Second).UTC()}
	_, _ = rand.Read(t.Secret[:]) // it never fails
	return t, t.check()
}

// Founds reports whether this is a founding token.
func (t Token) Founds() bool { return t.CA == [sha256.Size]byte{} }

func (t Token) check() error {
	if len(t.Peers) == 0 || len(t.Peers) > MaxPeers {
		return fmt.Errorf("a token has 1 to %d peers, not %d", MaxPeers, len(t.Peers))
	}
	if t.Uses < 1 || t.Uses > MaxUses {
		return fmt.Errorf("a token has 1 to %d uses, not %d", MaxUses, t.Uses)
	}
	if t.Expires.Unix() < 0 || t.Expires.Year() > 9999 {
		return errors.New("the expiry is out of range")
	}
	for _, peer := range t.Peers {
		if address, err := netip.ParseAddr(peer); err == nil && address.Zone() == "" && address.IsGlobalUnicast() {
			continue
		}
		if len(peer) > 253 || strings.Trim(peer, "0123456789.") == "" || strings.Trim(strings.ToLower(peer), "abcdefghijklmnopqrstuvwxyz0123456789-.") != "" {
			return fmt.Errorf("invalid peer %.80q: give the IP address or host name of a node, without a port", peer)
		}
	}
	return nil
}

// fixed is the size of expiry, uses, secret and CA, which the peers and a CRC-32 follow.
const fixed = 8 + 4 + 16 + sha256.Size

func (t Token) String() string {
	b := binary.BigEndian.AppendUint64(nil, uint64(t.Expires.Unix()))
	b = binary.BigEndian.AppendUint32(b, uint32(t.Uses))
	b = append(append(append(b, t.Secret[:]...), t.CA[:]...), strings.Join(t.Peers, ",")...)
	return prefix + base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)))
}

// Parse reads what String returns. White space is ignored, since terminals wrap long lines.
func Parse(text string) (Token, error) {
	if len(text) > maxLength {
		return Token{}, fmt.Errorf("invalid token: it is longer than %d bytes", maxLength)
	}
	encoded, ok := strings.CutPrefix(strings.Join(strings.Fields(text), ""), prefix)
	if !ok {
		return Token{}, fmt.Errorf("invalid token: it does not begin with %q; 'nodectl ticket' prints one", prefix)
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	end := len(b) - crc32.Size
	if err != nil || end < fixed || crc32.ChecksumIEEE(b[:end]) != binary.BigEndian.Uint32(b[end:]) {
		return Token{}, errors.New("invalid token: it was altered or truncated")
	}
	t := Token{
		Expires: time.Unix(int64(binary.BigEndian.Uint64(b)), 0).UTC(), Uses: int(binary.BigEndian.Uint32(b[8:])),
		Secret: [16]byte(b[12:]), CA: [sha256.Size]byte(b[28:]), Peers: strings.Split(string(b[fixed:end]), ","),
	}
	if err := t.check(); err != nil {
		return Token{}, fmt.Errorf("invalid token: %w", err)
	}
	return t, nil
}

// ID names the token in the store. It is not secret.
func (t Token) ID() string {
	sum := sha256.Sum256(t.Secret[:])
	return hex.EncodeToString(sum[:8])
}

// A Key is what a node and the cluster prove to each other that they know.
type Key []byte

// Key depends on every field of the token.
func (t Token) Key() Key {
	sum := sha256.Sum256([]byte(t.String()))
	return sum[:]
}

// Prove returns one side's proof for the TLS connection that binding identifies.
func (k Key) Prove(side string, binding []byte) []byte {
	mac := hmac.New(sha256.New, k)
	_, _ = mac.Write(append([]byte(side+"\x00"), binding...)) // it never fails
	return mac.Sum(nil)
}

// Names reports whether ca is the token's CA.
func (t Token) Names(ca *x509.Certificate) bool { return sha256.Sum256(ca.Raw) == t.CA }
