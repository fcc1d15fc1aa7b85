package mountnfs

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// An nfsClient does what the kernel leaves to user space: it looks up a server, and tries
// more than one version of the protocol.
type nfsClient struct {
	lookup func(host string) ([]netip.Addr, error)
	mount  func(kind, data string) error
}

// nfsOptions are those behind -o that are for the file system.
type nfsOptions []string

// value returns that of the last option with one of the names.
func (o nfsOptions) value(names ...string) (string, bool) {
	for _, option := range slices.Backward(o) {
		if name, value, _ := strings.Cut(option, "="); slices.Contains(names, name) {
			return value, true
		}
	}
	return "", false
}

func (o nfsOptions) has(names ...string) bool {
	_, ok := o.value(names...)
	return ok
}

func (c nfsClient) attach(source, kind, data string) error {
	options := nfsOptions(strings.FieldsFunc(data, func(r rune) bool { return r == ',' }))
	if options.has("addr") {
		return c.mount(kind, data)
	}
	// These say how mount.nfs retries. We try once, and a unit's Restart= or automount does the rest.
	options = slices.DeleteFunc(options, func(option string) bool {
		return option == "bg" || option == "fg" || strings.HasPrefix(option, "retry=")
	})
	addresses, err := c.serverOf(source, options)
	if err != nil {
		return err
	}
	for _, address := range addresses {
		err = c.negotiate(kind, append(slices.Clip(options), "addr="+address.String()))
		if !isOneOf(err, unix.ECONNREFUSED, unix.ENETUNREACH, unix.EHOSTUNREACH, unix.ETIMEDOUT) {
			break
		}
	}
	return err
}

// serverOf returns the addresses of the server in HOST:/PATH that the transport can reach.
func (c nfsClient) serverOf(source string, options nfsOptions) (usable []netip.Addr, err error) {
	host, _, hasPath := strings.Cut(source, ":/")
	if !hasPath || host == "" {
		return nil, errors.New("expected a source of the form SERVER:/PATH")
	}
	host = strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
	address, err := netip.ParseAddr(host)
	addresses := []netip.Addr{address}
	if err != nil {
		if addresses, err = c.lookup(host); err != nil {
			return nil, fmt.Errorf("cannot resolve the server: %w", err)
		}
	}
	transport, isChosen := options.value("proto")
	for _, address := range addresses {
		address = address.Unmap()
		if !isChosen || address.Is6() == strings.HasSuffix(transport, "6") {
			usable = append(usable, address)
		}
	}
	if usable == nil {
		return nil, fmt.Errorf("%s has no address for proto=%s", host, transport)
	}
	return usable, nil
}

// negotiate tries the versions that the options leave open, the newest first.
func (c nfsClient) negotiate(kind string, options nfsOptions) error {
	version, isNamed := options.value("vers", "nfsvers")
	isExact := isNamed && version != "4" || options.has("minorversion", "v3", "v4.0", "v4.1", "v4.2")
	if isExact {
		return explainLocking(c.mount(kind, strings.Join(options, ",")), options)
	}
	needsVersion4 := isNamed || kind == "nfs4" || options.has("v4")
	needsVersion3 := !needsVersion4 && options.has("mountport", "mountproto", "mountvers", "mounthost", "udp")
	options = slices.DeleteFunc(slices.Clone(options), func(option string) bool {
		return option == "vers=4" || option == "nfsvers=4" || option == "v4"
	})
	try := func(version string) error {
		return c.mount(kind, strings.Join(append(slices.Clip(options), "vers="+version), ","))
	}
	if needsVersion3 {
		return explainLocking(try("3"), append(options, "v3"))
	}
	var err error
	for _, version := range []string{"4.2", "4.1", "4.0"} {
		if err = try(version); !isOneOf(err, unix.EPROTONOSUPPORT) {
			break
		}
	}
	// A server may export a directory by version 3 only.
	if needsVersion4 || !isOneOf(err, unix.EPROTONOSUPPORT, unix.ENOENT, unix.EPERM) {
		return err
	}
	if fallback := try("3"); fallback == nil || isOneOf(err, unix.EPROTONOSUPPORT) {
		return explainLocking(fallback, append(options, "v3"))
	}
	return err
}

// explainLocking adds the likely cause to an error of version 3, whose locks need daemons that a node lacks.
func explainLocking(err error, options nfsOptions) error {
	version, _ := options.value("vers", "nfsvers")
	isVersion3 := version == "3" || options.has("v3")
	if err == nil || !isVersion3 || options.has("nolock") {
		return err
	}
	return fmt.Errorf("%w; NFS version 3 needs the option nolock, because there is no rpc.statd", err)
}

func isOneOf(err error, kinds ...unix.Errno) bool {
	return slices.ContainsFunc(kinds, func(kind unix.Errno) bool { return errors.Is(err, kind) })
}
