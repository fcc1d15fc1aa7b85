package daemonconfig

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

func store(to *string) func(string) error {
	return func(value string) error {
		*to = value
		return nil
	}
}

func parse[T any](to *T, parse func(string) (T, error)) func(string) error {
	return func(value string) (err error) {
		*to, err = parse(value)
		return err
	}
}

func collect[T any](to *[]T, parse func(string) (T, error)) func(string) error {
	return func(value string) error {
		item, err := parse(value)
		*to = append(*to, item)
		return err
	}
}

func toggled(set func(bool)) func(string) error {
	return func(value string) error {
		b, err := strconv.ParseBool(cmp.Or(value, "true"))
		set(b)
		return err
	}
}

func on(to *bool) func(string) error  { return toggled(func(b bool) { *to = b }) }
func off(to *bool) func(string) error { return toggled(func(b bool) { *to = !b }) }

func oneOf(set func(string), valid ...string) func(string) error {
	return func(value string) error {
		if !slices.Contains(valid, value) {
			return errors.New("it must be " + strings.Join(valid, " or "))
		}
		set(value)
		return nil
	}
}

var errAssignment = errors.New("it must have the form KEY=VALUE")

func assign(to *map[string]string) func(string) error {
	return func(assignment string) error {
		key, value, ok := strings.Cut(assignment, "=")
		if !ok || key == "" {
			return errAssignment
		}
		if *to == nil {
			*to = map[string]string{}
		}
		(*to)[key] = value
		return nil
	}
}

func word(value string) (string, error) {
	if fields := strings.Fields(value); len(fields) != 1 || fields[0] != value {
		return "", errors.New("it must be one word")
	}
	return value, nil
}

func count(value string) (int, error) {
	n, err := strconv.Atoi(value)
	if err != nil || n < 1 || n > 1000 {
		return 0, errors.New("it must be 1 to 1000")
	}
	return n, nil
}

// registryHost drops a scheme, as dockerd does.
func registryHost(value string) (string, error) {
	return word(strings.TrimSuffix(strings.TrimPrefix(strings.TrimPrefix(value, "http://"), "https://"), "/"))
}

func parsePool(value string) (p addressPool, err error) {
	for field := range strings.SplitSeq(value, ",") {
		switch key, text, _ := strings.Cut(field, "="); key {
		case "base":
			p.Base, err = netip.ParsePrefix(text)
		case "size":
			p.Size, err = strconv.Atoi(text)
		default:
			err = errAssignment
		}
		if err != nil {
			break
		}
	}
	if err != nil || !p.Base.IsValid() || p.Size == 0 {
		return p, errors.New("a pool needs a base, such as 10.10.0.0/16, and a size, such as 24")
	}
	return p, nil
}

func seccompProfile(value string) (string, error) {
	if value == "" || value == "builtin" || value == "unconfined" {
		return value, nil
	}
	data, err := readFile(value)
	if err == nil && len(data) == 0 {
		err = errors.New("the file is empty")
	}
	return string(data), err
}

func parseMark(text string) (firewallMark, error) {
	valueText, maskText, masked := strings.Cut(text, "/")
	if !masked {
		maskText = "0xffffffff"
	}
	value, badValue := strconv.ParseUint(valueText, 0, 32)
	mask, badMask := strconv.ParseUint(maskText, 0, 32)
	if badValue != nil || badMask != nil || value == 0 || value&^mask != 0 {
		return firewallMark{}, errors.New("it has the form MARK or MARK/MASK, with a mark that is not 0 and lies within the mask")
	}
	return firewallMark{Value: uint32(value), Mask: uint32(mask)}, nil
}

func (c *Config) addLabel(label string) error {
	if !strings.Contains(label, "=") {
		return errAssignment
	}
	c.Engine.Labels = append(c.Engine.Labels, label)
	return nil
}

func (c *Config) setNoNewPrivileges(on bool) {
	if c.Engine.Defaults.SecurityOpt = nil; on {
		c.Engine.Defaults.SecurityOpt = []string{"no-new-privileges"}
	}
}

func (c *Config) bridgeOption(name string) func(string) error {
	return func(value string) error { return assign(&c.Engine.Network.Bridge.Options)(name + "=" + value) }
}

// bridgeSwitch records only "false", so that stating the default does not change the network.
func (c *Config) bridgeSwitch(name string) func(string) error {
	return toggled(func(on bool) {
		if delete(c.Engine.Network.Bridge.Options, name); !on {
			_ = c.bridgeOption(name)("false") // a valid assignment
		}
	})
}

func (c *Config) addNetworkOption(value string) error {
	n := &c.Engine.Network
	driver, assignment, _ := strings.Cut(value, "=")
	options := n.Options[driver]
	if assign(&options)(assignment) != nil {
		return errors.New("it must have the form DRIVER=KEY=VALUE")
	}
	if n.Options == nil {
		n.Options = map[string]map[string]string{}
	}
	n.Options[driver] = options
	return nil
}

func (c *Config) proxyFlag(name string) func(string) error {
	return func(value string) error {
		c.Proxies[proxyVariable(name)] = value
		return nil
	}
}

func proxyVariable(name string) string { return strings.ToUpper(strings.ReplaceAll(name, "-", "_")) }

func (c *Config) addProxy(assignment string) error {
	name, value, _ := strings.Cut(assignment, "=")
	return oneOf(func(name string) {
		if _, flagged := c.Proxies[proxyVariable(name)]; flagged {
			c.warn("proxies: %q is ignored: the flag --%[1]s overrides it", name)
		} else if value != "" {
			c.Proxies[proxyVariable(name)] = value
		}
	}, "http-proxy", "https-proxy", "no-proxy")(name)
}
