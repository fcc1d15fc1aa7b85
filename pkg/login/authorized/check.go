package authorized

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"golang.org/x/crypto/ssh"
)

// Check says why a line of authorized_keys can never admit its key, or is nil.
func Check(line string) error {
	key, _, options, _, err := ssh.ParseAuthorizedKey([]byte(line))
	if err != nil {
		return err
	}
	if _, ok := key.(*ssh.Certificate); ok || key.Type() == "ssh-dss" {
		return fmt.Errorf("keys of type %s are not accepted", key.Type())
	}
	_, err = parse(options)
	return err
}

// CheckPatterns rejects a list with a malformed address or network. Skipping that entry
// could drop an exclusion.
func CheckPatterns(patterns []string) error {
	for _, pattern := range patterns {
		pattern = strings.TrimPrefix(strings.TrimSpace(pattern), "!")
		numeric := strings.IndexAny(pattern, "0123456789") == 0 && strings.Trim(strings.ToLower(pattern), "0123456789abcdefx.") == ""
		if strings.Contains(pattern, "/") {
			if network, err := netip.ParsePrefix(pattern); err != nil || network != network.Masked() {
				return fmt.Errorf("%q is not a network such as 10.0.0.0/8, with no host bits set", pattern)
			}
		} else if _, err := netip.ParseAddr(pattern); pattern == "" || numeric && err != nil {
			return fmt.Errorf("%q is not an address", pattern)
		}
	}
	return nil
}

// CheckTarget checks the HOST:PORT of permitopen or, with hostOptional, of permitlisten.
func CheckTarget(target string, hostOptional bool) error {
	_, port, err := net.SplitHostPort(target)
	if err != nil && hostOptional {
		port = target
	}
	if n, err := strconv.ParseUint(port, 10, 16); port != "*" && (err != nil || n == 0) || strings.Contains(target, "/") {
		return fmt.Errorf("%q is not HOST:PORT", target)
	}
	return nil
}

// MatchName reports whether a name matches a pattern with * and ?.
func MatchName(pattern, name string) bool { return glob(pattern, name) }
