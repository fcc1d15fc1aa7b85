package anchors

import (
	"encoding/binary"
	"io"
	"slices"
	"strings"

	"github.com/ProtonMail/go-crypto/openpgp/armor"
)

// The types of OpenPGP's packets (RFC 9580, section 5).
const (
	signaturePacket = 2
	publicKeyPacket = 6
)

// ofPublicKeys adds trust, user IDs, subkeys, photos and padding.
var ofPublicKeys = []byte{signaturePacket, publicKeyPacket, 12, 13, 14, 17, 21}

// hasPublicKeys reports whether a block has whole packets of public keys, or of a revocation certificate. It leaves their contents to
// the replica, because the library for those would slow the start of every client.
func hasPublicKeys(armored string) bool {
	block, err := armor.Decode(strings.NewReader(armored))
	if err != nil {
		return false
	}
	rest, err := io.ReadAll(block.Body)
	if err != nil {
		return false
	}
	first, _ := frame(rest)
	for len(rest) > 0 {
		kind, size := frame(rest)
		if !slices.Contains(ofPublicKeys, kind) || size > uint64(len(rest)) {
			return false
		}
		rest = rest[size:]
	}
	return first == publicKeyPacket || first == signaturePacket
}

// frame returns the type of the first packet, and its size with the header. The type is 0 if it has none (RFC 9580, section 4.2).
func frame(packets []byte) (kind byte, size uint64) {
	var h [6]byte
	copy(h[:], packets)
	isLegacy := h[0]>>6 == 0b10
	switch width := 1 << (h[0] & 3); {
	case isLegacy && width <= 4:
		return h[0] >> 2 & 0xf, uint64(1+width) + uint64(binary.BigEndian.Uint32(h[1:])>>(32-8*width))
	case h[0]>>6 != 0b11:
		return 0, 0
	case h[1] < 192:
		return h[0] & 0x3f, 2 + uint64(h[1])
	case h[1] < 224:
		return h[0] & 0x3f, 3 + uint64(h[1]-192)<<8 + uint64(h[2]) + 192
	case h[1] == 255:
		return h[0] & 0x3f, 6 + uint64(binary.BigEndian.Uint32(h[2:]))
	}
	return 0, 0
}
