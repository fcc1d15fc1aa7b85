package getty

import (
	"cmp"
	"net"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/applets/terminal/getty/internal/issue"
)

func facts(line string) issue.Facts {
	var u unix.Utsname
	unix.Uname(&u)
	return issue.Facts{
		Plain: map[byte]string{
			'l': line, 'n': unix.ByteSliceToString(u.Nodename[:]), 's': unix.ByteSliceToString(u.Sysname[:]),
			'r': unix.ByteSliceToString(u.Release[:]), 'v': unix.ByteSliceToString(u.Version[:]), 'm': unix.ByteSliceToString(u.Machine[:]),
		},
		Address: address,
		OS:      osRelease,
	}
}

// osRelease returns a value of /etc/os-release, the name of the system by default.
func osRelease(name string) string {
	name = cmp.Or(name, "PRETTY_NAME")
	text, _ := os.ReadFile("/etc/os-release")
	for line := range strings.Lines(string(text)) {
		if key, value, _ := strings.Cut(strings.TrimSpace(line), "="); key == name {
			return strings.Trim(value, `"'`)
		}
	}
	return ""
}

// address returns the first address of a network card. Without a card it is the address that
// the world sees, or, while there is no way out, the first that is not for containers only.
func address(card string, version int) string {
	network, outside, family, size := "udp4", "192.0.2.1:9", syscall.AF_INET, 4
	if version == 6 {
		network, outside, family, size = "udp6", "[2001:db8::1]:9", syscall.AF_INET6, 16
	}
	if card == "" {
		if conn, err := net.Dial(network, outside); err == nil { // sends nothing
			defer conn.Close()
			return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().String()
		}
	}
	table, err := syscall.NetlinkRIB(syscall.RTM_GETADDR, family)
	if err != nil {
		return ""
	}
	messages, err := syscall.ParseNetlinkMessage(table)
	if err != nil {
		return ""
	}
	for _, m := range messages {
		if m.Header.Type != syscall.RTM_NEWADDR || len(m.Data) < syscall.SizeofIfAddrmsg {
			continue
		}
		head := (*syscall.IfAddrmsg)(unsafe.Pointer(&m.Data[0]))
		attributes, err := syscall.ParseNetlinkRouteAttr(&m)
		if err != nil || card == "" && (head.Scope != syscall.RT_SCOPE_UNIVERSE || isBridge(int(head.Index))) || card != "" && int(head.Index) != indexOf(card) {
			continue
		}
		for _, a := range attributes {
			if ip, ok := netip.AddrFromSlice(a.Value); ok && a.Attr.Type == syscall.IFA_ADDRESS && len(a.Value) == size {
				return ip.String()
			}
		}
	}
	return ""
}

func indexOf(card string) int {
	found, err := net.InterfaceByName(card)
	if err != nil {
		return -1
	}
	return found.Index
}

func isBridge(index int) bool {
	card, err := net.InterfaceByIndex(index)
	if err != nil {
		return false
	}
	_, err = os.Stat("/sys/class/net/" + card.Name + "/bridge")
	return err == nil
}
