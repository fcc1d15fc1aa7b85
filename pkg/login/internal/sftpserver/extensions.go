package sftpserver

import (
	"encoding/binary"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/realpath"
)

// This file has two extensions of OpenSSH's PROTOCOL that the library lacks. Without limits (section 4.8), a client
// moves 32 KiB with each request. Without expand-path (4.9), scp refuses a path such as ~core/file.

const (
	extensionSuffix   = "@openssh.com"
	limitsExtension   = "limits" + extensionSuffix
	expandExtension   = "expand-path" + extensionSuffix
	typeRealpath      = 16
	typeName          = 104
	typeExtendedReply = 201
	maxData           = maxPacket - 1024 // of one read or write, which leaves space for the rest of its packet
)

func (f *filter) offers(extension string) bool {
	return f.Permits(strings.TrimSuffix(extension, extensionSuffix))
}

// withOwnExtensions adds them to the library's version packet.
func (f *filter) withOwnExtensions(version []byte) []byte {
	packet := string(version[lengthSize:])
	for _, extension := range []string{limitsExtension, expandExtension} {
		if f.offers(extension) {
			packet += string(ssh.Marshal(struct{ Name, Version string }{extension, "1"}))
		}
	}
	return ssh.Marshal(struct{ Packet string }{packet})
}

// ownResponse returns the response to a request for one of them, or nil for any other request.
// It also answers realpath, for which the library follows no symbolic link.
func (f *filter) ownResponse(request []byte) func() []byte {
	if request[lengthSize] == typeRealpath && f.Permits("realpath") {
		path, _ := cutString(request[headerSize:])
		return func() []byte { return pathReply(request, f.locate(path)) }
	}
	if request[lengthSize] != typeExtended {
		return nil
	}
	extension, rest := cutString(request[headerSize:])
	if !f.offers(extension) {
		return nil
	}
	switch extension {
	case limitsExtension:
		return func() []byte { return limitsReply(request) }
	case expandExtension:
		path, _ := cutString(rest)
		return func() []byte { return f.expandReply(request, path) }
	}
	return nil
}

func limitsReply(request []byte) []byte {
	return ssh.Marshal(struct {
		Type                         byte
		ID                           uint32
		Packet, Read, Write, Handles uint64 // 0 is no limit
	}{Type: typeExtendedReply, ID: binary.BigEndian.Uint32(request[lengthSize+1:]), Packet: maxPacket, Read: maxData, Write: maxData})
}

func (f *filter) expandReply(request []byte, path string) []byte {
	expanded, err := f.expand(path)
	if err != nil {
		return statusReply(request, err)
	}
	return pathReply(request, expanded)
}

func pathReply(request []byte, path string) []byte {
	resolved, err := realpath.Resolve(path, realpath.ExistNothing)
	if err != nil {
		return statusReply(request, err)
	}
	return ssh.Marshal(struct {
		Type           byte
		ID, Count      uint32
		Name, LongName string
		Attributes     uint32 // none
	}{Type: typeName, ID: binary.BigEndian.Uint32(request[lengthSize+1:]), Count: 1, Name: resolved, LongName: resolved})
}

// expand returns an absolute path. As in OpenSSH, a tilde without a name is the directory that the session starts in.
func (f *filter) expand(path string) (string, error) {
	first, rest, _ := strings.Cut(path, "/")
	name, hasTilde := strings.CutPrefix(first, "~")
	switch {
	case !hasTilde:
		return f.locate(path), nil
	case name == "":
		return f.dir + "/" + rest, nil
	}
	users, err := account.Read(os.DirFS("/"))
	if err != nil { // as in most chroots
		return "", err
	}
	user, err := users.Find(name)
	if err != nil {
		return "", fmt.Errorf("the user %.40q: %w", name, fs.ErrNotExist)
	}
	return user.Home + "/" + rest, nil
}
