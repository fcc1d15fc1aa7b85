package netboot

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
)

// serveDHCP responds to the messages of one kind until conn is closed: to the broadcasts on
// port 67, or to the requests that firmware sends to port 4011 once it has an address.
func (s *Server) serveDHCP(conn *net.UDPConn, kind dhcpv4.MessageType) error {
	buffer := make([]byte, 1500)
	for {
		n, client, err := conn.ReadFromUDPAddrPort(buffer)
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("cannot receive DHCP requests: %w", err)
		}
		hasNoAddress := kind == dhcpv4.MessageTypeDiscover && client.Addr().IsUnspecified()
		if !hasNoAddress && !s.link.has(client.Addr()) {
			continue
		}
		response := s.respond(buffer[:n], kind)
		if response == nil {
			continue
		}
		if hasNoAddress {
			client = netip.AddrPortFrom(netip.AddrFrom4([4]byte{255, 255, 255, 255}), dhcpv4.ClientPort)
		}
		if _, err := conn.WriteToUDPAddrPort(response, client); err != nil {
			s.Log.WithError(err).Debug("cannot send a DHCP response") // the client repeats its request
		}
	}
}

// respond returns nil unless the packet is from a host that should boot from this server.
func (s *Server) respond(packet []byte, kind dhcpv4.MessageType) []byte {
	r, ok := parseRequest(packet, kind)
	if !ok {
		return nil
	}
	now := s.Now()
	seen := Sighting{MAC: r.mac, UUID: r.uuid, Firmware: r.firmware(), Seen: now.UTC().Truncate(time.Second)}
	obstacle := r.obstacle(s.Architecture)
	host, err := s.approvalFor(seen)
	if errors.Is(err, errNotApproved) {
		s.noteWaiting(seen, obstacle)
		return nil
	}
	if err == nil && !host.boots(now) {
		return nil
	}
	if err == nil {
		err = s.noteRequest(host, seen, obstacle)
	}
	if err != nil && s.chatter.Allow() {
		s.logOf(r.mac).WithError(err).Error("cannot offer a boot file")
	}
	if err != nil || obstacle != "" {
		return nil
	}
	return r.respond(s.link.address, r.bootFile(s.locationOf(host)))
}

// approvalFor prefers the approval of the card to that of its host.
func (s *Server) approvalFor(seen Sighting) (record, error) {
	host, err := s.Dir.read(seen.MAC)
	if errors.Is(err, errNotApproved) && seen.UUID != "" {
		host, err = s.Dir.read(seen.UUID)
	}
	if err == nil && !host.covers(seen) {
		return record{}, errNotApproved
	}
	return host, err
}

func (s *Server) noteWaiting(seen Sighting, obstacle string) {
	isNew := s.waiting.add(seen, obstacle)
	if isNew && s.chatter.Allow() {
		s.logOf(seen.MAC).WithField("firmware", seen.Firmware).Info("waiting for approval")
	}
}

// noteRequest stores that an approved host has asked. A repeated request writes nothing.
func (s *Server) noteRequest(host record, seen Sighting, obstacle string) error {
	seenLately := host.Firmware == seen.Firmware && seen.Seen.Sub(host.Seen).Abs() < time.Minute
	if seenLately && host.State != Installing {
		return nil
	}
	err := s.Dir.change(host, func(r *record) error {
		if !r.covers(seen) || !r.boots(seen.Seen) {
			return errNotApproved
		}
		r.Sighting, r.Problem = seen, obstacle
		if r.State == Installing {
			r.Restarts++
		}
		if obstacle == "" {
			r.State = Booting
		}
		return nil
	})
	if err != nil || !s.chatter.Allow() {
		return err
	}
	log := s.logOf(host.ID).WithField("firmware", seen.Firmware)
	if obstacle != "" {
		log.Warn(obstacle)
	} else {
		log.Info("booting")
	}
	return nil
}
