package dig

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/corebox-os/corebox/applets/network/dig/internal/dig"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Nslookup asks for the addresses of a name, or the name of an address.
func Nslookup(c *cli.Call) error {
	l := newLookup()
	l.question.EDNS, l.question.AuthenticData = false, false
	var operands []string
	for _, arg := range c.Args {
		switch {
		case arg == "--help" || arg == "-help":
			return nslookupHelp(c)
		case arg == "--version" || arg == "-version":
			return c.PrintVersion()
		case strings.HasPrefix(arg, "-"):
			if err := l.set(arg); err != nil {
				return fmt.Errorf("%w; see 'nslookup --help'", err)
			}
		default:
			operands = append(operands, arg)
		}
	}
	if len(operands) == 0 || len(operands) > 2 {
		return fmt.Errorf("got %d operands: expected a name and an optional server; there is no interactive mode", len(operands))
	}
	if len(operands) == 2 {
		l.server = operands[1]
	}
	ctx := context.Background()
	var err error
	if l.client.Servers, err = l.servers(ctx); err != nil {
		return err
	}
	return l.look(ctx, c, operands[0])
}

func nslookupHelp(c *cli.Call) error {
	o := c.Options("NAME [SERVER]", "nslookup example.com\nnslookup -type=mx example.com 192.0.2.53")
	o.Explain("-type=TYPE", "record type (default: addresses); also -query=, -q=")
	o.Explain("-class=CLASS", "query class (default: IN)")
	o.Explain("-port=PORT", "server port (default: 53)")
	o.Explain("-timeout=N, -retry=N", "timeout in seconds and number of retries (5 and 2)")
	o.Explain("-vc, -norecurse", "use TCP; do not request recursion")
	return o.PrintHelp()
}

func (l *lookup) set(arg string) error {
	name, value, valued := strings.Cut(strings.TrimPrefix(arg, "-"), "=")
	if valued {
		switch name {
		case "type", "querytype", "query", "q", "ty":
			return l.option('t', value)
		case "class", "cl":
			return l.option('c', value)
		case "port", "po":
			return l.option('p', value)
		case "timeout", "retry":
			return l.number(arg, name, value)
		}
	}
	switch arg {
	case "-vc":
		l.client.TCP = true
	case "-norecurse", "-norec":
		l.question.Recurse = false
	default:
		return fmt.Errorf("unknown option %s", arg)
	}
	return nil
}

// look asks for what is wanted of a name and writes it. Like BIND's, it says who answered
// only when somebody asked for a type, or for the addresses of a name.
func (l *lookup) look(ctx context.Context, c *cli.Call, name string) error {
	names := []string{name}
	reverse, err := reverseName(name)
	if err == nil {
		name, names = strings.TrimSuffix(reverse, "."), []string{reverse}
	} else if _, ok := dns.IsDomainName(name); !ok {
		return fmt.Errorf("cannot look up %q: invalid domain name", name)
	} else if config, err := resolver(); err == nil {
		names = config.NameList(name)
	}
	addresses := !l.typed && reverse == ""
	switch {
	case addresses:
		l.question.Type = dns.TypeA
	case !l.typed:
		l.question.Type = dns.TypePTR
	}
	answer, err := l.search(ctx, names)
	if err != nil {
		return fmt.Errorf("cannot resolve %s: %w", name, err)
	}
	if addresses || l.typed {
		dig.WriteServer(c.Out, answer.Server)
	}
	if answer.Rcode != dns.RcodeSuccess {
		fmt.Fprintf(c.Out, "** server can't find %s: %s\n\n", strings.TrimSuffix(name, "."), answer.Status())
		return cli.Exit(cli.ExitFailure)
	}
	if !answer.Authoritative && (addresses || l.typed) {
		fmt.Fprintln(c.Out, "Non-authoritative answer:")
	}
	if addresses {
		l.question.Type = dns.TypeAAAA
		more, err := l.client.Ask(ctx, l.question)
		if err != nil {
			return fmt.Errorf("cannot resolve the IPv6 addresses of %s: %w", name, err)
		}
		answer.Answer = append(answer.Answer, slices.DeleteFunc(more.Answer, func(rr dns.RR) bool {
			return rr.Header().Rrtype != dns.TypeAAAA // the way there has been shown
		})...)
	}
	if len(answer.Answer) == 0 {
		fmt.Fprintf(c.Out, "*** Can't find %s: No answer\n", name)
	}
	dig.WriteLookup(c.Out, answer.Answer)
	fmt.Fprintln(c.Out)
	if t := l.question.Type; !answer.Authoritative && t != dns.TypeA && t != dns.TypeAAAA {
		fmt.Fprintln(c.Out, "Authoritative answers can be found from:")
		dig.WriteLookup(c.Out, answer.Ns)
		dig.WriteLookup(c.Out, answer.Extra)
		fmt.Fprintln(c.Out)
	}
	return nil
}

// search asks for each name until one is there. The answer is about the last one asked for.
func (l *lookup) search(ctx context.Context, names []string) (answer *dig.Answer, err error) {
	for _, l.question.Name = range names {
		answer, err = l.client.Ask(ctx, l.question)
		if err != nil || answer.Rcode != dns.RcodeNameError {
			break
		}
	}
	return answer, err
}
