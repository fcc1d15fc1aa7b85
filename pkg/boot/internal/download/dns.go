package download

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	dnsWait    = 5 * time.Second
	headerSize = 12
	// aRecord is the type A and the class IN.
	aRecord = "\x00\x01\x00\x01"
)

// resolve returns the address of a host. There are no search domains.
func (c Client) resolve(host string) (address [4]byte, err error) {
	_, err = fmt.Sscanf(host+"\n", "%d.%d.%d.%d\n", &address[0], &address[1], &address[2], &address[3])
	if err == nil {
		return address, nil
	}
	err = errors.New("DHCP has named no DNS server")
	for _, server := range c.DNS {
		address, err = lookUp(server, host)
		if err == nil {
			return address, nil
		}
	}
	return address, fmt.Errorf("cannot resolve %s: %v", host, err)
}

func lookUp(server Server, host string) (address [4]byte, err error) {
	query, err := encodeQuery(uint16(rand.Uint32()), host)
	if err != nil {
		return address, err
	}
	conn, err := dial(unix.SOCK_DGRAM, server, dnsWait)
	if err != nil {
		return address, err
	}
	defer func() { _ = conn.Close() }()
	if _, err := conn.Write(query); err != nil {
		return address, err
	}
	reply := make([]byte, 1500)
	n, err := conn.Read(reply)
	if err != nil {
		return address, err
	}
	return decodeReply(query, reply[:n])
}

// encodeQuery asks for an A record, with recursion (RFC 1035, section 4.1).
func encodeQuery(id uint16, host string) ([]byte, error) {
	query := append(binary.BigEndian.AppendUint16(nil, id), 1, 0, 0, 1, 0, 0, 0, 0, 0, 0)
	for label := range strings.SplitSeq(strings.TrimSuffix(host, "."), ".") {
		if label == "" || len(label) > 63 {
			return nil, errors.New("it is not a host name")
		}
		query = append(append(query, byte(len(label))), label...)
	}
	return append(append(query, 0), aRecord...), nil
}

// decodeReply returns the first A record. A recursive server has followed any CNAME before it.
func decodeReply(query, reply []byte) (address [4]byte, err error) {
	const fixedSize = 10 // of a record: type, class, TTL, and the length of its data
	if len(reply) < len(query) || !bytes.Equal(reply[:2], query[:2]) || !bytes.EqualFold(reply[headerSize:len(query)], query[headerSize:]) {
		return address, errors.New("the DNS response does not match the query")
	}
	rest := reply[len(query):]
	for range binary.BigEndian.Uint16(reply[6:]) {
		rest = skipName(rest)
		if len(rest) < fixedSize {
			break
		}
		end := fixedSize + int(binary.BigEndian.Uint16(rest[8:]))
		if end > len(rest) {
			break
		}
		if string(rest[:4]) == aRecord && end == fixedSize+len(address) {
			return [4]byte(rest[fixedSize:]), nil
		}
		rest = rest[end:]
	}
	return address, errors.New("it has no IPv4 address")
}

// skipName returns what follows a name, which ends with a zero or with a pointer.
func skipName(data []byte) []byte {
	const pointer = 0xc0
	for len(data) > 1 {
		switch length := int(data[0]); {
		case length == 0:
			return data[1:]
		case length >= pointer:
			return data[2:]
		default:
			data = data[min(1+length, len(data)):]
		}
	}
	return nil
}
