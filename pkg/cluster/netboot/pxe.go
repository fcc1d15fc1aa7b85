package netboot

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/insomniacslk/dhcp/iana"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/node/liveimage"
)

// The vendor classes of PXE 2.1 and of UEFI's HTTP boot. A response repeats the request's.
const (
	classPXE  = "PXEClient"
	classHTTP = "HTTPClient"
)

// A request is a DHCP message of firmware that looks for a boot file.
type request struct {
	packet    *dhcpv4.DHCPv4
	mac, uuid ID // uuid may be ""
	class     string
	platform  iana.Arch
	ipxe      bool
}

// parseRequest reports false for every other packet. A proxy sees all DHCP traffic of the
// network, and leaves to the DHCP server what does not concern booting.
func parseRequest(data []byte, want dhcpv4.MessageType) (request, bool) {
	p, err := dhcpv4.FromBytes(data)
	if err != nil || p.OpCode != dhcpv4.OpcodeBootRequest || p.MessageType() != want {
		return request{}, false
	}
	relayed := !p.GatewayIPAddr.IsUnspecified()
	platforms := p.ClientArch()
	r := request{packet: p, mac: macID(p.ClientHWAddr)}
	r.class, _, _ = strings.Cut(p.ClassIdentifier(), ":")
	wantsToBoot := r.class == classPXE || r.class == classHTTP
	if !wantsToBoot || relayed || p.HWType != iana.HWTypeEthernet || r.mac == "" || len(platforms) == 0 {
		return request{}, false
	}
	r.platform = platforms[0]
	r.uuid = wireUUID(p.GetOneOption(dhcpv4.OptionClientMachineIdentifier))
	r.ipxe = slices.Contains(p.UserClass(), "iPXE")
	return r, true
}

// architecture is "" if corebox has no image for it.
func (r request) architecture() arch.Arch {
	switch r.platform {
	case iana.INTEL_X86PC, iana.EFI_X86_64, iana.EFI_BC, iana.EFI_X86_64_HTTP: // RFC 4578 swapped 7 and 9, so both are in use
		return arch.AMD64
	case iana.EFI_ARM64, iana.EFI_ARM64_HTTP:
		return arch.ARM64
	}
	return ""
}

func (r request) bios() bool { return r.platform == iana.INTEL_X86PC }

// firmware describes the client for the list.
func (r request) firmware() string {
	if r.architecture() == "" {
		return fmt.Sprintf("type %d", uint16(r.platform))
	}
	kind, protocol := "UEFI", "PXE"
	if r.bios() {
		kind = "BIOS"
	}
	if r.class == classHTTP {
		protocol = "HTTP"
	}
	if r.ipxe {
		protocol = "iPXE"
	}
	return string(r.architecture()) + " " + kind + " " + protocol
}

// obstacle says why the client cannot boot an image of an architecture, or is "".
func (r request) obstacle(architecture arch.Arch) string {
	switch {
	case r.architecture() == "":
		return "corebox does not boot from this firmware"
	case r.architecture() != architecture:
		return fmt.Sprintf("it needs an image for %s, and this server has one for %s", r.architecture(), architecture)
	case r.bios() && !r.ipxe:
		return "a BIOS needs iPXE; switch the host to UEFI"
	}
	return ""
}

// bootFile returns what the client should load: a URL, or a path for TFTP.
func (r request) bootFile(at location) string {
	switch {
	case r.ipxe:
		return at.url(liveimage.Script)
	case r.class == classHTTP:
		return at.url(liveimage.EFI)
	}
	return at.path(liveimage.EFI)
}

// respond returns an offer or an acknowledgement that has a boot file and NO address.
//
// It has no option 43. PXE 2.1 lets that option skip the request to port 4011, but some UEFI
// firmware then ignores the offer.
func (r request) respond(server netip.Addr, file string) []byte {
	kind := dhcpv4.MessageTypeOffer
	if r.packet.MessageType() == dhcpv4.MessageTypeRequest {
		kind = dhcpv4.MessageTypeAck
	}
	p := dhcpv4.DHCPv4{
		OpCode: dhcpv4.OpcodeBootReply, HWType: r.packet.HWType, ClientHWAddr: r.packet.ClientHWAddr,
		TransactionID: r.packet.TransactionID, Flags: r.packet.Flags, ClientIPAddr: r.packet.ClientIPAddr,
		YourIPAddr: net.IPv4zero, ServerIPAddr: server.AsSlice(), BootFileName: file,
		Options: dhcpv4.OptionsFromList(
			dhcpv4.OptMessageType(kind), dhcpv4.OptServerIdentifier(server.AsSlice()), dhcpv4.OptClassIdentifier(r.class),
		),
	}
	uuid := r.packet.GetOneOption(dhcpv4.OptionClientMachineIdentifier)
	if len(uuid) == 1+uuidSize {
		p.UpdateOption(dhcpv4.OptGeneric(dhcpv4.OptionClientMachineIdentifier, uuid))
	}
	return p.ToBytes()
}
