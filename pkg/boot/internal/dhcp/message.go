// Package dhcp gets one IPv4 lease (RFC 2131) and puts it on a network card, for as long as a live
// boot takes to download its root. It never renews: systemd-networkd takes the card over. It uses
// system calls only, because init must not import package net (docs/adr/0058-live-boot.md).
package dhcp

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// An Address is an IPv4 address.
type Address = [4]byte

// Message types and options of RFC 2132.
const (
	discover = 1
	offer    = 2
	request  = 3
	ack      = 5
	nak      = 6

	optionPad       = 0
	optionMask      = 1
	optionRouter    = 3
	optionDNS       = 6
	optionRequested = 50
	optionOverload  = 52
	optionType      = 53
	optionServer    = 54
	optionWanted    = 55
	optionClass     = 60
	optionBootFile  = 67
	optionArch      = 93 // RFC 4578
	optionEnd       = 255
)

// Offsets in a message.
const (
	idAt      = 4
	flagsAt   = 10
	yourAt    = 16
	macAt     = 28
	nameAt    = 44
	fileAt    = 108
	cookieAt  = 236
	optionsAt = 240
)

// The bits of optionOverload, which say that a field holds further options (RFC 2132, section 9.3).
const (
	optionsInFile = 1
	optionsInName = 2
)

const cookie = "\x63\x82\x53\x63"

// A Lease is what a server has offered or granted.
type Lease struct {
	Address, Mask Address
	Router        Address // zero if there is none
	DNS           []Address
	BootFile      string

	kind   byte
	server Address
}

// An exchange identifies the messages of one attempt.
type exchange struct {
	id       uint32
	mac      [6]byte
	identity []byte // further options of every request
}

// encode returns a DHCPDISCOVER, or a DHCPREQUEST for an offer.
func (e exchange) encode(offered *Lease) []byte {
	const bootRequest, ethernet, broadcastReplies, shortest = 1, 1, 0x80, 300
	m := make([]byte, optionsAt)
	m[0], m[1], m[2], m[flagsAt] = bootRequest, ethernet, byte(len(e.mac)), broadcastReplies
	binary.BigEndian.PutUint32(m[idAt:], e.id)
	copy(m[macAt:], e.mac[:])
	copy(m[cookieAt:], cookie)
	if offered == nil {
		m = appendOption(m, optionType, discover)
	} else {
		m = appendOption(m, optionType, request)
		m = appendOption(m, optionRequested, offered.Address[:]...)
		m = appendOption(m, optionServer, offered.server[:]...)
	}
	m = appendOption(m, optionWanted, optionMask, optionRouter, optionDNS, optionBootFile)
	m = append(append(m, e.identity...), optionEnd)
	return append(m, make([]byte, max(0, shortest-len(m)))...) // relays drop shorter ones (RFC 1542)
}

func appendOption(m []byte, code byte, value ...byte) []byte {
	return append(append(m, code, byte(len(value))), value...)
}

// decode reads a reply. It returns false for one that is malformed or meant for another client.
func (e exchange) decode(m []byte) (Lease, bool) {
	const bootReply = 2
	if len(m) < optionsAt || m[0] != bootReply || string(m[cookieAt:optionsAt]) != cookie {
		return Lease{}, false
	}
	if binary.BigEndian.Uint32(m[idAt:]) != e.id || [6]byte(m[macAt:]) != e.mac {
		return Lease{}, false
	}
	options, ok := decodeOptions(m)
	if !ok || len(options[optionType]) != 1 {
		return Lease{}, false
	}
	file := options[optionBootFile]
	if file == nil && overload(options)&optionsInFile == 0 {
		file = m[fileAt:cookieAt]
	}
	file, _, _ = bytes.Cut(file, []byte{0})
	return Lease{
		Address: Address(m[yourAt:]), Mask: first(options[optionMask]), Router: first(options[optionRouter]),
		DNS: addresses(options[optionDNS]), BootFile: string(file),
		kind: options[optionType][0], server: first(options[optionServer]),
	}, true
}

// decodeOptions reads the fields that hold options, in the order of RFC 3396.
func decodeOptions(m []byte) (map[byte][]byte, bool) {
	options := map[byte][]byte{}
	ok := addOptions(options, m[optionsAt:])
	fields := overload(options)
	if ok && fields&optionsInFile != 0 {
		ok = addOptions(options, m[fileAt:cookieAt])
	}
	if ok && fields&optionsInName != 0 {
		ok = addOptions(options, m[nameAt:fileAt])
	}
	return options, ok
}

func overload(options map[byte][]byte) byte {
	if len(options[optionOverload]) == 0 {
		return 0
	}
	return options[optionOverload][0]
}

// addOptions reads one field, and joins the parts of an option that comes several times.
func addOptions(options map[byte][]byte, data []byte) bool {
	for len(data) > 0 && data[0] != optionEnd {
		if data[0] == optionPad {
			data = data[1:]
			continue
		}
		if len(data) < 2 || len(data) < 2+int(data[1]) {
			return false
		}
		end := 2 + int(data[1])
		options[data[0]] = append(options[data[0]], data[2:end]...)
		data = data[end:]
	}
	return true
}

func addresses(value []byte) (all []Address) {
	for a := range slices.Chunk(value[:len(value)/4*4], 4) {
		all = append(all, Address(a))
	}
	return all
}

func first(value []byte) (a Address) {
	copy(a[:], value)
	return a
}
