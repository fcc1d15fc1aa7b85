package dig

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/corebox-os/corebox/applets/network/dig/internal/dig"
)

var (
	errHelp    = errors.New("help requested")
	errVersion = errors.New("version requested")
)

// A lookup is one name with everything said about it.
type lookup struct {
	question dig.Question
	client   dig.Client
	format   dig.Format
	command  bool // write the command line first
	typed    bool // a type was given

	server string // "" is those of /etc/resolv.conf
	port   uint16
	family int // 4, 6 or 0 for both
}

func newLookup() lookup {
	return lookup{
		question: dig.Question{
			Name: ".", Type: dns.TypeNS, Class: dns.ClassINET, Recurse: true, AuthenticData: true, EDNS: true, Size: 1232,
		},
		client:  dig.Client{Timeout: 5 * time.Second, Tries: 3},
		format:  dig.Full(),
		command: true,
		port:    53,
	}
}

// parse gives a lookup for each name. What stands before the first name is for all of
// them, what stands behind a name is for that one.
func parse(args []string) ([]lookup, error) {
	common := newLookup()
	var lookups []lookup
	current := &common
	name := func(name string) error {
		if _, ok := dns.IsDomainName(name); !ok {
			return fmt.Errorf("invalid domain name %q", name)
		}
		lookups = append(lookups, common)
		current = &lookups[len(lookups)-1]
		current.question.Name = name
		if !current.typed {
			current.question.Type = dns.TypeA
		}
		return nil
	}
	for len(args) > 0 {
		arg := args[0]
		args = args[1:]
		var err error
		switch {
		case arg == "-h" || arg == "--help":
			return nil, errHelp
		case arg == "-v" || arg == "--version":
			return nil, errVersion
		case arg == "-4" || arg == "-6":
			current.family = int(arg[1] - '0')
		case strings.HasPrefix(arg, "@"):
			current.server = arg[1:]
		case strings.HasPrefix(arg, "+"):
			err = current.flag(arg)
		case len(arg) > 1 && arg[0] == '-' && strings.IndexByte("xtcqp", arg[1]) >= 0:
			value := arg[2:]
			if value == "" {
				if len(args) == 0 {
					return nil, fmt.Errorf("option %s needs an argument", arg)
				}
				value, args = args[0], args[1:]
			}
			switch arg[1] {
			case 'q':
				err = name(value)
			case 'x':
				var reverse string
				if reverse, err = reverseName(value); err == nil {
					err = name(reverse)
					current.question.Type, current.typed = dns.TypePTR, true
				}
			default:
				err = current.option(arg[1], value)
			}
		case strings.HasPrefix(arg, "-"):
			err = fmt.Errorf("unknown option %s", arg)
		case current.option('t', arg) == nil || current.option('c', arg) == nil:
		default:
			err = name(arg)
		}
		if err != nil {
			return nil, err
		}
	}
	if len(lookups) == 0 {
		lookups = []lookup{common}
	}
	for _, l := range lookups {
		if t := l.question.Type; t == dns.TypeAXFR || t == dns.TypeIXFR {
			return nil, errors.New("zone transfers are not supported")
		}
	}
	return lookups, nil
}

func reverseName(address string) (string, error) {
	if _, err := netip.ParseAddr(address); err != nil {
		return "", fmt.Errorf("invalid IP address %q", address)
	}
	return dns.ReverseAddr(address)
}

func (l *lookup) option(letter byte, value string) error {
	upper := strings.ToUpper(value)
	switch letter {
	case 't':
		t, ok := dns.StringToType[upper]
		if number, isNumber := strings.CutPrefix(upper, "TYPE"); !ok && isNumber {
			n, err := strconv.ParseUint(number, 10, 16)
			t, ok = uint16(n), err == nil
		}
		if !ok {
			return fmt.Errorf("unknown record type %s", value)
		}
		l.question.Type, l.typed = t, true
		if t == dns.TypeANY {
			l.client.TCP = true
		}
	case 'c':
		class, ok := dns.StringToClass[upper]
		if !ok {
			return fmt.Errorf("unknown class %s", value)
		}
		l.question.Class = class
	case 'p':
		port, err := strconv.ParseUint(value, 10, 16)
		if err != nil || port == 0 {
			return fmt.Errorf("invalid port %q: expected a number from 1 to 65535", value)
		}
		l.port = uint16(port)
	}
	return nil
}

// flag takes +name, +noname and +name=N. A name may be cut short, as in +norec.
func (l *lookup) flag(arg string) error {
	name, value, valued := strings.Cut(arg[1:], "=")
	if valued {
		return l.number(arg, name, value)
	}
	switches := map[string][]*bool{
		"additional": {&l.format.Additional},
		"adflag":     {&l.question.AuthenticData},
		"answer":     {&l.format.Answer},
		"authority":  {&l.format.Authority},
		"cdflag":     {&l.question.CheckingDisabled},
		"cmd":        {&l.command},
		"comments":   {&l.format.Comments},
		"dnssec":     {&l.question.DNSSEC},
		"edns":       {&l.question.EDNS},
		"question":   {&l.format.Question},
		"rdflag":     {&l.question.Recurse},
		"recurse":    {&l.question.Recurse},
		"short":      {&l.format.Short},
		"stats":      {&l.format.Stats},
		"tcp":        {&l.client.TCP},
		"vc":         {&l.client.TCP},
	}
	switches["do"] = switches["dnssec"]
	for _, part := range []string{"additional", "answer", "authority", "cmd", "comments", "question", "stats"} {
		switches["all"] = append(switches["all"], switches[part]...)
	}
	on := true
	found := match(switches, name)
	if rest, no := strings.CutPrefix(name, "no"); found == "" && no {
		on, found = false, match(switches, rest)
	}
	if found == "" {
		return fmt.Errorf("unknown flag %s", arg)
	}
	for _, s := range switches[found] {
		*s = on
	}
	if found == "short" && on {
		l.command = false
	}
	return nil
}

// match returns the one name that begins with prefix, or is it.
func match[V any](names map[string]V, prefix string) string {
	if _, ok := names[prefix]; ok {
		return prefix
	}
	all := slices.DeleteFunc(slices.Collect(maps.Keys(names)), func(name string) bool { return !strings.HasPrefix(name, prefix) })
	if len(all) != 1 || prefix == "" {
		return ""
	}
	return all[0]
}

func (l *lookup) number(arg, name, value string) error {
	n, err := strconv.ParseUint(value, 10, 16)
	if err != nil {
		return fmt.Errorf("invalid flag %s: %q is not a number from 0 to 65535", arg, value)
	}
	switch name {
	case "time", "timeout":
		l.client.Timeout = time.Duration(max(n, 1)) * time.Second
	case "tries":
		l.client.Tries = int(max(n, 1))
	case "retry":
		l.client.Tries = int(n) + 1
	case "bufsize":
		l.question.Size, l.question.EDNS = uint16(n), true
	default:
		return fmt.Errorf("invalid flag %s: it is unknown or takes no value", arg)
	}
	return nil
}
