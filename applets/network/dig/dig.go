// Package dig is the applets dig and nslookup.
package dig

import (
	"context"
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/version"
)

const exitNoAnswer = 9 // as BIND's dig has it

// Main asks name servers. Its arguments are dig's own: a lookup begins with each name.
func Main(c *cli.Call) error {
	lookups, err := parse(c.Args)
	switch {
	case err == errHelp:
		return help(c)
	case err == errVersion:
		return c.PrintVersion()
	case err != nil:
		return fmt.Errorf("%w; see 'dig --help'", err)
	}
	for i, l := range lookups {
		ctx := context.Background()
		client := l.client
		if client.Servers, err = l.servers(ctx); err != nil {
			return cli.ExitWith(exitNoAnswer, err)
		}
		answer, err := client.Ask(ctx, l.question)
		if err != nil {
			return cli.ExitWith(exitNoAnswer, fmt.Errorf("cannot resolve %s: %w", l.question.Name, err))
		}
		if i == 0 && l.command {
			fmt.Fprintf(c.Out, "\n; <<>> corebox dig %s <<>> %s\n", version.Version, strings.Join(c.Args, " "))
			if l.server != "" {
				plural := "s"
				if len(client.Servers) == 1 {
					plural = ""
				}
				fmt.Fprintf(c.Out, "; (%d server%s found)\n", len(client.Servers), plural)
			}
			fmt.Fprintln(c.Out, ";; global options: +cmd")
		}
		l.format.Write(c.Out, answer)
		if err := c.Out.Flush(); err != nil {
			return err
		}
	}
	return nil
}

func help(c *cli.Call) error {
	o := c.Options("[@SERVER] [NAME] [TYPE] [CLASS] [+FLAG...]",
		"dig example.com\ndig +short example.com MX\ndig @192.0.2.53 +noall +answer _etcd-server._tcp.example.com SRV")
	for _, part := range []struct{ name, text string }{
		{"@SERVER", "query this server instead of those in /etc/resolv.conf"},
		{"-x ADDRESS", "reverse lookup"},
		{"-t TYPE, -c CLASS, -q NAME", "name, type and class, for names that look like types"},
		{"-p PORT", "server port (default: 53)"},
		{"-4, -6", "use IPv4 only, or IPv6 only"},
		{"+short", "print only the record data"},
		{"+[no]all", "print all sections, or only those enabled after it:"},
		{"", "+[no]question, answer, authority, additional, comments, stats, cmd"},
		{"+[no]tcp", "use TCP"},
		{"+[no]recurse", "request recursion"},
		{"+[no]dnssec", "request DNSSEC records"},
		{"+[no]cdflag, +[no]adflag", "set the checking disabled or authentic data bit"},
		{"+[no]edns, +bufsize=N", "use EDNS, with a UDP buffer of N bytes"},
		{"+time=N, +tries=N", "timeout in seconds and number of tries (5 and 3); +retry=N means N+1 tries"},
	} {
		o.Explain(part.name, part.text)
	}
	return o.PrintHelp()
}
