package ip

import (
	"net"
	"net/netip"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/netx"
)

// words are the arguments that are not read yet.
type words struct{ rest []string }

func (w *words) peek() (string, bool) {
	if len(w.rest) == 0 {
		return "", false
	}
	return w.rest[0], true
}

func (w *words) next() (string, bool) {
	word, ok := w.peek()
	if ok {
		w.rest = w.rest[1:]
	}
	return word, ok
}

// value returns the word that has to follow another.
func (w *words) value(after string) (string, error) {
	word, ok := w.next()
	if !ok {
		return "", cli.Usagef("missing value after %q", after)
	}
	return word, nil
}

func (w *words) number(after string) (int, error) {
	word, err := w.value(after)
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseUint(word, 0, 32)
	if err != nil {
		return 0, cli.Usagef("invalid value %q for %s: expected a number", word, after)
	}
	return int(n), nil
}

func (w *words) named(after string, names netx.Names) (int, error) {
	word, err := w.value(after)
	if err != nil {
		return 0, err
	}
	n, err := names.Number(word)
	if err != nil {
		return 0, cli.Usagef("invalid %s %s: %v", after, word, err)
	}
	return n, nil
}

func (w *words) onOff(after string) (bool, error) {
	word, err := w.value(after)
	if err == nil && word != "on" && word != "off" {
		err = cli.Usagef("cannot set %s to %q: expected on or off", after, word)
	}
	return word == "on", err
}

// address returns the IP address that follows a word.
func (w *words) address(after string) (net.IP, error) {
	word, err := w.value(after)
	if err != nil {
		return nil, err
	}
	addr, err := netip.ParseAddr(word)
	if err != nil {
		return nil, cli.Usagef("invalid IP address %q after %s", word, after)
	}
	return addr.AsSlice(), nil
}

func (w *words) hardware(after string) (net.HardwareAddr, error) {
	word, err := w.value(after)
	if err != nil {
		return nil, err
	}
	addr, err := net.ParseMAC(word)
	if err != nil {
		return nil, cli.Usagef("invalid hardware address %q after %s", word, after)
	}
	return addr, nil
}

// run calls the command that the next word abbreviates; without a word, show.
func (t *tool) run(w *words, object string, commands []command) error {
	word, ok := w.next()
	if !ok {
		word = "show"
	}
	for _, c := range commands {
		if strings.HasPrefix(c.name, word) {
			return c.run(t, w)
		}
	}
	names := lists.Map(commands, func(c command) string { return c.name })
	return cli.Usagef("unknown command %q for ip %s: use %s", word, object, strings.Join(names, ", "))
}

// parsePrefix reads "default", "all", an address, or an address with a length. Short
// forms such as 10/8 mean what they always have.
func parsePrefix(word string, family int) (netip.Prefix, error) {
	if word == "default" || word == "any" || word == "all" {
		if family == unix.AF_INET6 {
			return netip.PrefixFrom(netip.IPv6Unspecified(), 0), nil
		}
		return netip.PrefixFrom(netip.IPv4Unspecified(), 0), nil
	}
	text, length, hasLength := strings.Cut(word, "/")
	if hasLength && !strings.Contains(text, ":") {
		for strings.Count(text, ".") < 3 {
			text += ".0"
		}
	}
	addr, err := netip.ParseAddr(text)
	if err != nil {
		return netip.Prefix{}, cli.Usagef("invalid address or prefix %q", word)
	}
	bits := addr.BitLen()
	if hasLength {
		if bits, err = strconv.Atoi(length); err != nil || bits < 0 || bits > addr.BitLen() {
			return netip.Prefix{}, cli.Usagef("invalid prefix %q: its length must be 0 to %d bits", word, addr.BitLen())
		}
	}
	return netip.PrefixFrom(addr, bits), nil
}

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}
