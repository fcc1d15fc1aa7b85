package dig

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/miekg/dns"
)

// WriteServer writes the lines that nslookup begins with.
func WriteServer(w io.Writer, s Server) { fmt.Fprintf(w, "Server:\t\t%s\nAddress:\t%s\n\n", s.Name, s) }

// WriteLookup writes records as nslookup does.
func WriteLookup(w io.Writer, records []dns.RR) {
	for _, rr := range records {
		name := cmp.Or(strings.TrimSuffix(rr.Header().Name, "."), ".")
		switch rr := rr.(type) {
		case *dns.OPT:
		case *dns.A:
			fmt.Fprintf(w, "Name:\t%s\nAddress: %s\n", name, rr.A)
		case *dns.AAAA:
			fmt.Fprintf(w, "Name:\t%s\nAddress: %s\n", name, rr.AAAA)
		case *dns.SOA:
			fmt.Fprintf(w, "%s\n\torigin = %s\n\tmail addr = %s\n", name, strings.TrimSuffix(rr.Ns, "."), strings.TrimSuffix(rr.Mbox, "."))
			fmt.Fprintf(w, "\tserial = %d\n\trefresh = %d\n\tretry = %d\n\texpire = %d\n\tminimum = %d\n",
				rr.Serial, rr.Refresh, rr.Retry, rr.Expire, rr.Minttl)
		default:
			fmt.Fprintf(w, "%s\t%s = %s\n", name, property(rr.Header().Rrtype), data(rr))
		}
	}
}

func property(t uint16) string {
	switch t {
	case dns.TypeAFSDB, dns.TypeDNAME, dns.TypeHINFO, dns.TypeNAPTR, dns.TypeRP:
		return strings.ToLower(typeName(t))
	}
	names := map[uint16]string{
		dns.TypeCNAME: "canonical name", dns.TypeMX: "mail exchanger", dns.TypeNS: "nameserver",
		dns.TypePTR: "name", dns.TypeSRV: "service", dns.TypeTXT: "text",
	}
	return cmp.Or(names[t], fmt.Sprintf("rdata_%d", t))
}
