// Scan prints the TCP ports of an address that accept a connection: scan ADDRESS. It needs CAP_NET_RAW.
//
// A port that drops a packet looks like one whose packet was lost. So port 22 must be open: a SYN to it follows each
// small batch, and the next batch waits for its response. No queue on the way can then overflow.
package main

import (
	"encoding/binary"
	"fmt"
	"log"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	sentinel  = 22
	batchSize = 64
	// Each batch has a source port of its own, below the ephemeral ones.
	firstSource = 10000
	syn, ack    = 0x02, 0x10
)

type scanner struct {
	conn *net.IPConn
	open map[uint16]bool
}

func main() {
	target := net.ParseIP(os.Args[1])
	network := "ip6:6"
	if target.To4() != nil {
		network = "ip4:6"
	}
	conn, err := net.DialIP(network, nil, &net.IPAddr{IP: target})
	if err != nil {
		log.Fatal(err)
	}
	s := scanner{conn, map[uint16]bool{}}
	source := uint16(firstSource)
	for port := 1; port <= 65535; port++ {
		if port != sentinel {
			s.send(source, uint16(port))
		}
		if port%batchSize == 0 || port == 65535 {
			s.send(source, sentinel)
			if !s.await(source, time.Minute) {
				log.Fatalf("port %d has not responded after port %d", sentinel, port)
			}
			source++
		}
	}
	s.await(source, 2*time.Second) // a forwarded port responds later than sshd's
	fmt.Println(strings.Trim(fmt.Sprint(slices.Sorted(maps.Keys(s.open))), "[]"))
}

func (s scanner) send(source, port uint16) {
	header := make([]byte, 20)
	binary.BigEndian.PutUint16(header, source)
	binary.BigEndian.PutUint16(header[2:], port)
	header[7], header[12], header[13], header[14] = 1, 5<<4, syn, 0xff // the sequence number, the length, the flags, the window
	binary.BigEndian.PutUint16(header[16:], s.checksum(header))
	if _, err := s.conn.Write(header); err != nil {
		log.Fatalf("port %d: %v", port, err)
	}
}

// checksum is that of RFC 9293, section 3.1. The pseudo headers of both families have the same sum of the same fields.
func (s scanner) checksum(header []byte) uint16 {
	data := slices.Clone(header)
	for _, end := range []net.Addr{s.conn.LocalAddr(), s.conn.RemoteAddr()} {
		address := end.(*net.IPAddr).IP
		if short := address.To4(); short != nil {
			address = short
		}
		data = append(data, address...)
	}
	sum := uint32(6 + len(header))
	for word := range slices.Chunk(data, 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
	}
	for sum > 0xffff {
		sum = sum&0xffff + sum>>16
	}
	return ^uint16(sum)
}

// await notes the open ports until the sentinel responds to a source port. The kernel resets those connections.
func (s scanner) await(source uint16, limit time.Duration) bool {
	if err := s.conn.SetReadDeadline(time.Now().Add(limit)); err != nil {
		log.Fatal(err)
	}
	for segment := make([]byte, 256); ; {
		n, _, err := s.conn.ReadFrom(segment)
		if os.IsTimeout(err) {
			return false
		}
		if err != nil {
			log.Fatal(err)
		}
		port, to := binary.BigEndian.Uint16(segment), binary.BigEndian.Uint16(segment[2:])
		if n < 20 || segment[13]&(syn|ack) != syn|ack || to < firstSource || to > source {
			continue
		}
		s.open[port] = true
		if port == sentinel && to == source {
			return true
		}
	}
}
