package sftpserver

import (
	"encoding/binary"

	"golang.org/x/crypto/ssh"
)

// This file has the extension of section 4.8 in OpenSSH's PROTOCOL. Without it, a client moves 32 KiB with each request.

const (
	limitsExtension   = "limits@openssh.com"
	typeExtendedReply = 201
	maxData           = maxPacket - 1024 // of one read or write, which leaves space for the rest of its packet
)

// withLimits adds the extension to the library's version packet.
func withLimits(version []byte) []byte {
	extension := ssh.Marshal(struct{ Name, Version string }{limitsExtension, "1"})
	return ssh.Marshal(struct{ Packet string }{string(version[lengthSize:]) + string(extension)})
}

func asksForLimits(packet []byte) bool {
	if packet[lengthSize] != typeExtended {
		return false
	}
	name, _ := cutString(packet[headerSize:])
	return name == limitsExtension
}

func limitsReply(request []byte) []byte {
	return ssh.Marshal(struct {
		Type                         byte
		ID                           uint32
		Packet, Read, Write, Handles uint64 // 0 is no limit
	}{Type: typeExtendedReply, ID: binary.BigEndian.Uint32(request[lengthSize+1:]), Packet: maxPacket, Read: maxData, Write: maxData})
}
