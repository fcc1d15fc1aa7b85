package nodedconf

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/settings"
)

// DNS is DNSFile.
type DNS struct {
	Disabled bool
	Allow    []netip.Prefix // other hosts that may query the zone at the node's address
}

// ParseDNS reads the text of DNSFile.
func ParseDNS(text string) (DNS, error) {
	var c DNS
	if err := settings.Parse(text, settings.Keys{"ENABLED": c.setEnabled, "ALLOW": c.setAllow}); err != nil {
		return DNS{}, err
	}
	if c.Disabled && len(c.Allow) > 0 {
		return DNS{}, errors.New("ALLOW has no effect with ENABLED=no")
	}
	return c, nil
}

func (c *DNS) setEnabled(text string) error {
	c.Disabled = slices.Contains([]string{"no", "false", "off", "0"}, strings.ToLower(text))
	if !c.Disabled && !slices.Contains([]string{"yes", "true", "on", "1"}, strings.ToLower(text)) {
		return fmt.Errorf("%q is neither yes nor no", text)
	}
	return nil
}

func (c *DNS) setAllow(text string) error {
	for word := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		subnet, err := netip.ParsePrefix(word)
		if address, notAddress := netip.ParseAddr(word); notAddress == nil {
			subnet, err = address.Prefix(address.BitLen())
		}
		if err != nil {
			return fmt.Errorf("%q is neither an address nor a subnet", word)
		}
		c.Allow = append(c.Allow, subnet)
	}
	return nil
}
