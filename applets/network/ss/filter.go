package ss

import (
	"bufio"
	"cmp"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/netx"
)

// A filter is what the operands ask of a socket; all of it has to hold.
type filter struct{ local, remote end }

type end struct {
	port   int // 0: any
	prefix netip.Prefix
}

func (e end) matches(a netip.AddrPort) bool {
	return (e.port == 0 || e.port == int(a.Port())) && (!e.prefix.IsValid() || e.prefix.Contains(a.Addr().Unmap()))
}

func (f filter) matches(s netx.Socket) bool {
	return f.local.matches(s.Local) && f.remote.matches(s.Remote)
}

// readFilter takes a small part of ss's language: no "or", no parentheses, only equality.
func (q *query) readFilter(words []string) error {
	// Quotes in a script may have joined the words.
	words = strings.Fields(strings.Join(words, " "))
	next := func() string {
		for len(words) > 0 {
			word := words[0]
			words = words[1:]
			if word != "=" && word != "==" && word != "eq" {
				return word
			}
		}
		return ""
	}
	for len(words) > 0 {
		word := next()
		value := next()
		switch word {
		case "state":
			states, ok := stateNames()[value]
			if !ok {
				return cli.Usagef("unknown state %q: use established, listening, connected, time-wait, all or another TCP state", value)
			}
			q.states |= states
		case "sport", "dport":
			to := &q.filter.local
			if word == "dport" {
				to = &q.filter.remote
			}
			port, err := net.LookupPort("tcp", strings.TrimPrefix(value, ":"))
			if err != nil {
				return cli.Usagef("invalid port %q: write '%s = :80'", value, word)
			}
			to.port = port
		case "src", "dst":
			to := &q.filter.local
			if word == "dst" {
				to = &q.filter.remote
			}
			if err := to.parse(value); err != nil {
				return err
			}
		case "and":
			words = append([]string{value}, words...)
		default:
			return cli.Usagef("cannot select sockets by %q: only by state, sport, dport, src and dst", word)
		}
	}
	return nil
}

// parse reads "ADDRESS", "PREFIX/LENGTH" and "ADDRESS:PORT".
func (e *end) parse(text string) error {
	if both, err := netip.ParseAddrPort(text); err == nil {
		e.port, text = int(both.Port()), both.Addr().String()
	}
	text = strings.Trim(text, "[]")
	if addr, err := netip.ParseAddr(text); err == nil {
		e.prefix = netip.PrefixFrom(addr, addr.BitLen())
		return nil
	}
	prefix, err := netip.ParsePrefix(text)
	if err != nil {
		return cli.Usagef("invalid address %q", text)
	}
	e.prefix = prefix
	return nil
}

// port gives the name that /etc/services has for a port, unless -n is given.
func (q *query) port(protocol string, port uint16) string {
	if q.numeric {
		return strconv.Itoa(int(port))
	}
	if q.services == nil {
		q.services = readServices()
	}
	number := strconv.Itoa(int(port))
	return cmp.Or(q.services[number+"/"+protocol], number)
}

func readServices() map[string]string {
	services := map[string]string{}
	file, err := os.Open("/etc/services")
	if err != nil {
		return services
	}
	defer file.Close()
	for lines := bufio.NewScanner(file); lines.Scan(); {
		text, _, _ := strings.Cut(lines.Text(), "#")
		if fields := strings.Fields(text); len(fields) >= 2 && services[fields[1]] == "" {
			services[fields[1]] = fields[0]
		}
	}
	return services
}

func (q *query) linkName(index int) string {
	if q.links == nil {
		q.links = map[int]string{}
		links, _ := net.Interfaces()
		for _, l := range links {
			q.links[l.Index] = l.Name
		}
	}
	if name, ok := q.links[index]; ok {
		return name
	}
	return "if" + strconv.Itoa(index)
}
