package entrance

import (
	"errors"
	"strings"
	"syscall"
)

func showPass(network, _ string, conn syscall.RawConn) error {
	level, ttl, class := syscall.IPPROTO_IP, syscall.IP_TTL, syscall.IP_TOS
	if strings.HasSuffix(network, "6") {
		level, ttl, class = syscall.IPPROTO_IPV6, syscall.IPV6_UNICAST_HOPS, syscall.IPV6_TCLASS
	}
	var failure error
	err := conn.Control(func(fd uintptr) {
		failure = errors.Join(syscall.SetsockoptInt(int(fd), level, ttl, PassTTL), syscall.SetsockoptInt(int(fd), level, class, PassDSCP<<2))
	})
	return errors.Join(err, failure)
}
