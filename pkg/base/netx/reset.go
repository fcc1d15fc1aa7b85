package netx

import (
	"encoding/binary"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Reset aborts a TCP connection of the thread's network namespace, as `ss --kill` does. It fails with ENOENT or ESTALE if the
// connection has ended. Package netlink can do that only for IPv4. Layout: linux/inet_diag.h.
func (s Socket) Reset() error {
	request := make(raw, 56)
	request[0], request[1] = unix.AF_INET, unix.IPPROTO_TCP
	if s.IPv6 {
		request[0] = unix.AF_INET6
	}
	binary.BigEndian.PutUint16(request[8:], s.Local.Port())
	binary.BigEndian.PutUint16(request[10:], s.Remote.Port())
	copy(request[12:], s.Local.Addr().AsSlice())
	copy(request[28:], s.Remote.Addr().AsSlice())
	binary.NativeEndian.PutUint32(request[44:], uint32(s.Interface))
	binary.NativeEndian.PutUint64(request[48:], s.cookie) // without it, the kernel would take the listener for a connection that has ended
	message := nl.NewNetlinkRequest(nl.SOCK_DESTROY, unix.NLM_F_ACK)
	message.AddData(request)
	_, err := message.Execute(unix.NETLINK_INET_DIAG, 0)
	return err
}
