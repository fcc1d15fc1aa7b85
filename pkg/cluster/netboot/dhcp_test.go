package netboot

import (
	"fmt"
	"net"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/insomniacslk/dhcp/iana"
	"github.com/stretchr/testify/require"
)

func TestParseID(t *testing.T) {
	for text, want := range map[string]ID{
		"52:54:00:AB:cd:01": "52:54:00:ab:cd:01", "52-54-00-AB-CD-01": "52:54:00:ab:cd:01", "5254.00ab.cd01": "52:54:00:ab:cd:01",
		"525400abcd01": "52:54:00:ab:cd:01", "00112233-4455-6677-8899-AABBCCDDEEFF": uuid1, "00112233445566778899aabbccddeeff": uuid1,
		"": "", "web1": "", "../../etc/x": "", "52:54:00:ab:cd": "", "ff:ff:ff:ff:ff:ff": "", "00:00:00:00:00:00": "", "01:00:5e:00:00:01": "",
		"00000000-0000-0000-0000-000000000000": "", "FFFFFFFF-FFFF-FFFF-FFFF-FFFFFFFFFFFF": "", "03000200-0400-0500-0006-000700080009": "",
	} {
		got, err := ParseID(text)
		if got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestEachFirmwareGetsItsFile(t *testing.T) {
	const dir, origin = `525400000001/[A-Z2-7]{26}/`, `http://127\.0\.0\.1:\d+/`
	for _, c := range []struct {
		firmware, file, problem string
		modifiers               []dhcpv4.Modifier
	}{
		{"x86-64 UEFI PXE", dir + "live.efi", "", nil},
		{"x86-64 UEFI PXE", dir + "live.efi", "", []dhcpv4.Modifier{withPlatform(iana.EFI_BC)}},
		{"x86-64 UEFI HTTP", origin + dir + "live.efi", "", []dhcpv4.Modifier{withClass("HTTPClient:Arch:00016"), withPlatform(iana.EFI_X86_64_HTTP)}},
		{"x86-64 UEFI iPXE", origin + dir + "boot.ipxe", "", []dhcpv4.Modifier{withIPXE()}},
		{"x86-64 BIOS iPXE", origin + dir + "boot.ipxe", "", []dhcpv4.Modifier{withIPXE(), withPlatform(iana.INTEL_X86PC)}},
		{"x86-64 BIOS PXE", "", "needs iPXE", []dhcpv4.Modifier{withPlatform(iana.INTEL_X86PC)}},
		{"arm64 UEFI PXE", "", "needs an image for arm64", []dhcpv4.Modifier{withPlatform(iana.EFI_ARM64)}},
		{"type 6", "", "does not boot", []dhcpv4.Modifier{withPlatform(iana.EFI_IA32)}},
	} {
		t.Run(c.firmware, func(t *testing.T) {
			f := newFixture(t)
			if file := f.offer(mac1, c.modifiers...); file != "" {
				t.Fatalf("a host without approval was offered %q", file)
			}
			f.wantState(mac1, Waiting, c.problem)
			f.approve(mac1, Approval{}, "#cloud-config\n")
			f.wantState(mac1, Approved, "")
			if file := f.offer(mac1, c.modifiers...); !regexp.MustCompile("^" + c.file + "$").MatchString(file) {
				t.Errorf("got %q, want %s", file, c.file)
			}
			want := Booting
			if c.file == "" {
				want = Approved
			}
			f.wantState(mac1, want, c.problem)
			if got := f.listed(mac1).Firmware; got != c.firmware {
				t.Errorf("the firmware is listed as %q", got)
			}
		})
	}
}

func TestOtherDHCPTrafficIsIgnored(t *testing.T) {
	f := newFixture(t)
	f.approve(mac1, Approval{}, "#cloud-config\n")
	for name, modifier := range map[string]dhcpv4.Modifier{
		"an operating system":  dhcpv4.WithoutOption(dhcpv4.OptionClassIdentifier),
		"another class":        withClass("PXEClientele"),
		"no architecture":      dhcpv4.WithoutOption(dhcpv4.OptionClientSystemArchitectureType),
		"a request for leases": dhcpv4.WithMessageType(dhcpv4.MessageTypeRequest),
		"a relayed request":    dhcpv4.WithGatewayIP(net.IPv4(192, 0, 2, 1)),
		"another hardware":     dhcpv4.WithHWType(iana.HWTypeInfiniband),
		"a response":           func(p *dhcpv4.DHCPv4) { p.OpCode = dhcpv4.OpcodeBootReply },
	} {
		if file := f.offer(mac1, modifier) + f.offer(mac2, modifier); file != "" {
			t.Errorf("%s was offered %q", name, file)
		}
	}
	f.wantState(mac1, Approved, "")
	f.wantState(mac2, "", "")
}

func TestApprovalByUUIDStaysWithOneCard(t *testing.T) {
	f := newFixture(t)
	f.offer(mac1, withUUID(uuid1Wire))
	if got := f.listed(mac1).UUID; got != uuid1 {
		t.Fatalf("the UUID is listed as %q", got)
	}
	f.approve(uuid1, Approval{Erase: true}, "#cloud-config\n")
	f.wantState(mac1, "", "")
	first, second := f.offer(mac1, withUUID(uuid1Wire)), f.offer(mac2, withUUID(uuid1Wire))
	if first == "" || second != "" {
		t.Errorf("two hosts with one UUID were offered %q and %q", first, second)
	}
	f.wantState(uuid1, Booting, "")
	f.wantState(mac2, Waiting, "")
}

func TestWaitingListIsBounded(t *testing.T) {
	f := newFixture(t)
	var last ID
	for i := range 2 * maxWaiting {
		last = ID(fmt.Sprintf("52:54:00:01:%02x:%02x", i>>8, i&0xff))
		f.offer(last)
	}
	f.wantState(last, Waiting, "")
	hosts, err := f.Dir.List(f.Now())
	if err != nil || len(hosts) != maxWaiting {
		t.Errorf("got %d hosts, %v", len(hosts), err)
	}
	f.pass(waitingFor)
	f.wantState(last, "", "")
}

func TestDamagedRecord(t *testing.T) {
	f := newFixture(t)
	f.approve(mac1, Approval{}, "#cloud-config\n")
	f.approve(mac2, Approval{}, "#cloud-config\n")
	require.NoError(t, os.WriteFile(f.Dir.hostPath(mac1, recordSuffix), []byte("{}"), 0o600))
	if f.offer(mac1) != "" || f.offer(mac2) == "" {
		t.Error("only the host with the intact record should boot")
	}
	f.wantState(mac1, Failed, "damaged")
	f.approve(mac1, Approval{}, "#cloud-config\n")
	f.boot(mac1)
}

func TestPortsSurviveMalformedPackets(t *testing.T) {
	f := newFixture(t)
	f.approve(mac1, Approval{}, "#cloud-config\n")
	for kind, port := range map[dhcpv4.MessageType]*net.UDPConn{dhcpv4.MessageTypeDiscover: f.link.dhcp, dhcpv4.MessageTypeRequest: f.link.pxe} {
		client := udp(t)
		good := packet(t, mac1, kind)
		for _, bad := range [][]byte{nil, {1}, good[:100], good[:243], make([]byte, 9000), packet(t, mac2, kind)} {
			_, err := client.WriteTo(bad, port.LocalAddr())
			require.NoError(t, err)
		}
		_, err := client.WriteTo(good, port.LocalAddr())
		require.NoError(t, err)
		require.NoError(t, client.SetReadDeadline(time.Now().Add(2*time.Minute)))
		response := make([]byte, 1500)
		n, err := client.Read(response)
		require.NoError(t, err)
		checkResponse(t, response[:n], kind)
	}
}

// checkResponse holds what every response must be: for mac1 or its UUID, and without a lease.
func checkResponse(t *testing.T, response []byte, request dhcpv4.MessageType) {
	p, err := dhcpv4.FromBytes(response)
	require.NoError(t, err)
	want := dhcpv4.MessageTypeOffer
	if request == dhcpv4.MessageTypeRequest {
		want = dhcpv4.MessageTypeAck
	}
	leases := !p.YourIPAddr.IsUnspecified() || p.Options.Has(dhcpv4.OptionIPAddressLeaseTime) || p.Options.Has(dhcpv4.OptionRouter)
	if leases || p.MessageType() != want || p.ClientHWAddr.String() != string(mac1) || p.BootFileName == "" || len(response) > 548 {
		t.Fatalf("wrong response:\n%s", p.Summary())
	}
}

func FuzzDHCP(fuzz *testing.F) {
	f := newFixture(fuzz)
	f.approve(mac1, Approval{}, "#cloud-config\n")
	fuzz.Add(packet(fuzz, mac1, dhcpv4.MessageTypeDiscover, withUUID(uuid1Wire)))
	fuzz.Add(packet(fuzz, mac1, dhcpv4.MessageTypeRequest, withIPXE()))
	fuzz.Add(packet(fuzz, mac2, dhcpv4.MessageTypeDiscover, withClass("HTTPClient"), withUUID("\x00short")))
	fuzz.Fuzz(func(t *testing.T, data []byte) {
		for _, kind := range []dhcpv4.MessageType{dhcpv4.MessageTypeDiscover, dhcpv4.MessageTypeRequest} {
			if response := f.respond(data, kind); response != nil {
				checkResponse(t, response, kind)
			}
		}
	})
}

func FuzzParseID(fuzz *testing.F) {
	fuzz.Add(string(mac1))
	fuzz.Add(string(uuid1))
	fileName := regexp.MustCompile(`^([0-9a-f:]{17}|[0-9a-f-]{36})$`)
	fuzz.Fuzz(func(t *testing.T, text string) {
		id, err := ParseID(text)
		if err != nil {
			return
		}
		again, err := ParseID(string(id))
		if err != nil || again != id || !fileName.MatchString(string(id)) {
			t.Fatalf("%q became %q, then %q, %v", text, id, again, err)
		}
	})
}
