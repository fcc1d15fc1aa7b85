package dig

import (
	"fmt"
	"io"
	"strings"
	"unicode"

	"github.com/miekg/dns"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Format says which parts of an answer dig writes.
type Format struct {
	Short      bool // only what the records of the answer say, a line each
	Comments   bool // the header, and the headings of the sections
	Question   bool
	Answer     bool
	Authority  bool
	Additional bool
	Stats      bool
}

// Full is what dig writes when it is not told otherwise.
func Full() Format {
	return Format{Comments: true, Question: true, Answer: true, Authority: true, Additional: true, Stats: true}
}

// Write writes an answer.
func (f Format) Write(w io.Writer, a *Answer) {
	if f.Short {
		for _, rr := range a.Answer {
			if rr.Header().Rrtype != dns.TypeOPT { // it does not belong there, but may come
				fmt.Fprintln(w, data(rr))
			}
		}
		return
	}
	if f.Comments {
		writeHeader(w, a)
	}
	if f.Question {
		lines := lists.Map(a.Question, func(q dns.Question) string { return ";" + questionRow(q) })
		f.section(w, "QUESTION", lines)
	}
	for _, s := range []struct {
		wanted  bool
		name    string
		records []dns.RR
	}{{f.Answer, "ANSWER", a.Answer}, {f.Authority, "AUTHORITY", a.Ns}, {f.Additional, "ADDITIONAL", a.Extra}} {
		if s.wanted {
			var lines []string
			for _, rr := range s.records {
				if rr.Header().Rrtype != dns.TypeOPT {
					lines = append(lines, recordRow(rr))
				}
			}
			f.section(w, s.name, lines)
		}
	}
	if f.Stats {
		writeStats(w, a)
	}
}

func (f Format) section(w io.Writer, name string, lines []string) {
	if len(lines) == 0 {
		return
	}
	if f.Comments {
		fmt.Fprintf(w, ";; %s SECTION:\n", name)
	}
	for _, line := range lines {
		fmt.Fprintln(w, line)
	}
	if f.Comments {
		fmt.Fprintln(w)
	}
}

func writeHeader(w io.Writer, a *Answer) {
	if a.Cut {
		fmt.Fprintln(w, ";; Truncated, retrying in TCP mode.")
	}
	fmt.Fprintln(w, ";; Got answer:")
	fmt.Fprintf(w, ";; ->>HEADER<<- opcode: %s, status: %s, id: %d\n", code(dns.OpcodeToString, a.Opcode), a.Status(), a.Id)
	fmt.Fprint(w, ";; flags:")
	for _, flag := range []struct {
		set  bool
		name string
	}{
		{a.Response, "qr"}, {a.Authoritative, "aa"}, {a.Truncated, "tc"}, {a.RecursionDesired, "rd"},
		{a.RecursionAvailable, "ra"}, {a.AuthenticatedData, "ad"}, {a.CheckingDisabled, "cd"},
	} {
		if flag.set {
			fmt.Fprint(w, " "+flag.name)
		}
	}
	fmt.Fprintf(w, "; QUERY: %d, ANSWER: %d, AUTHORITY: %d, ADDITIONAL: %d\n",
		len(a.Question), len(a.Answer), len(a.Ns), len(a.Extra))
	if a.RecursionDesired && !a.RecursionAvailable {
		fmt.Fprintln(w, ";; WARNING: recursion requested but not available")
	}
	fmt.Fprintln(w)
	if opt := a.IsEdns0(); opt != nil {
		writeOPT(w, opt)
	}
}

func writeOPT(w io.Writer, opt *dns.OPT) {
	flags := ""
	if opt.Do() {
		flags = " do"
	}
	fmt.Fprintf(w, ";; OPT PSEUDOSECTION:\n; EDNS: version: %d, flags:%s; udp: %d\n", opt.Version(), flags, opt.UDPSize())
	for _, option := range opt.Option {
		switch option := option.(type) {
		case *dns.EDNS0_EDE:
			fmt.Fprintf(w, "; EDE: %d", option.InfoCode)
			if name, ok := dns.ExtendedErrorCodeToString[option.InfoCode]; ok {
				fmt.Fprintf(w, " (%s)", name)
			}
			if option.ExtraText != "" {
				fmt.Fprintf(w, ": (%s)", printable(option.ExtraText))
			}
			fmt.Fprintln(w)
		default:
			fmt.Fprintf(w, "; OPT=%d: %s\n", option.Option(), printable(option.String()))
		}
	}
}

// printable keeps a server from steering the terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '.'
		}
		return r
	}, text)
}

func writeStats(w io.Writer, a *Answer) {
	protocol := "UDP"
	if a.TCP {
		protocol = "TCP"
	}
	fmt.Fprintf(w, ";; Query time: %d msec\n", a.Took.Milliseconds())
	fmt.Fprintf(w, ";; SERVER: %s(%s) (%s)\n", a.Server, a.Server.Name, protocol)
	fmt.Fprintf(w, ";; WHEN: %s\n", a.Asked.Format("Mon Jan 02 15:04:05 MST 2006"))
	fmt.Fprintf(w, ";; MSG SIZE  rcvd: %d\n\n", a.Size)
}

// Status names the code an answer ended with, as in NXDOMAIN.
func (a *Answer) Status() string { return code(dns.RcodeToString, a.Rcode) }

func code(names map[int]string, n int) string {
	if name, ok := names[n]; ok {
		return strings.ToUpper(name)
	}
	return fmt.Sprintf("RESERVED%d", n)
}
