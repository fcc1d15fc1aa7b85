package nodedconf

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/labels"
	"github.com/corebox-os/corebox/pkg/model/token"
)

// A Join is the content of JoinFile.
type Join struct {
	Token  token.Token
	Name   string // "" for the host name
	Subnet netip.Prefix
	Labels labels.Labels
}

const maxConfig = 64 << 10

// ParseJoin reads lines of KEY=VALUE. Errors never quote a line, which may hold the token.
func ParseJoin(text string) (Join, error) {
	var c Join
	if len(text) > maxConfig {
		return c, fmt.Errorf("the file is larger than %d KiB", maxConfig>>10)
	}
	seen := map[string]bool{}
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimPrefix(text, "\ufeff"))
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#") // no value has one
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		key, value, ok := strings.Cut(line, "=")
		key, value = strings.TrimSpace(key), strings.TrimSpace(value)
		quoted := strings.HasPrefix(value, `"`) || strings.HasPrefix(value, "'")
		if n := len(value); quoted && n >= 2 && value[0] == value[n-1] {
			value = value[1 : n-1]
		}
		var err error
		switch {
		case !ok:
			err = errors.New("expected KEY=VALUE")
		case seen[key]:
			err = fmt.Errorf("%s is set twice", key)
		case key == "TOKEN":
			c.Token, err = token.Parse(value)
		case key == "NAME":
			c.Name, err = value, labels.CheckName(value)
		case key == "LABELS":
			c.Labels, err = labels.Parse(value)
		case key == "SUBNET":
			c.Subnet, err = ParseSubnet(value)
		default:
			err = fmt.Errorf("unknown key %.12q: use TOKEN, NAME, LABELS or SUBNET", key)
		}
		seen[key] = true
		if err != nil {
			return c, fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	if !seen["TOKEN"] {
		return c, errors.New("TOKEN is missing")
	}
	return c, nil
}

// ParseSubnet reads CIDR notation.
func ParseSubnet(text string) (netip.Prefix, error) {
	subnet, err := netip.ParsePrefix(text)
	if err != nil {
		return subnet, fmt.Errorf("invalid subnet %.60q: use the form 10.0.0.0/24", text)
	}
	return subnet.Masked(), nil
}
