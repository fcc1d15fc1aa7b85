package dig

import (
	"fmt"
	"strings"

	"github.com/miekg/dns"
)

// Columns of BIND's master files.
const (
	ttlColumn   = 24
	classColumn = 32
	typeColumn  = 40
	dataColumn  = 48
)

// A row is a line whose fields begin at columns, with tabs of 8 between them. A field
// that is too long moves the next one by a space.
type row struct {
	text   strings.Builder
	column int
}

func (r *row) add(column int, field string) {
	if r.text.Len() > 0 {
		column = max(column, r.column+1)
		if tabs := column/8 - r.column/8; tabs > 0 {
			r.text.WriteString(strings.Repeat("\t", tabs))
			r.column = column / 8 * 8
		}
		r.text.WriteString(strings.Repeat(" ", column-r.column))
		r.column = column
	}
	r.text.WriteString(field)
	r.column += len(field)
}

func recordRow(rr dns.RR) string {
	h := rr.Header()
	var r row
	r.add(0, h.Name)
	r.add(ttlColumn, fmt.Sprint(h.Ttl))
	r.add(classColumn, className(h.Class))
	r.add(typeColumn, typeName(h.Rrtype))
	r.add(dataColumn, data(rr))
	return r.text.String()
}

func questionRow(q dns.Question) string {
	var r row
	r.add(0, q.Name)
	r.add(classColumn, className(q.Qclass))
	r.add(typeColumn, typeName(q.Qtype))
	return r.text.String()
}

func typeName(t uint16) string  { return dns.Type(t).String() }
func className(c uint16) string { return dns.Class(c).String() }

// data is what a record says after its type.
func data(rr dns.RR) string {
	switch rr := rr.(type) {
	case *dns.SVCB:
		return service(rr)
	case *dns.HTTPS:
		return service(&rr.SVCB)
	case *dns.NULL:
		return fmt.Sprintf(`\# %d %X`, len(rr.Data), rr.Data)
	}
	fields := strings.SplitN(rr.String(), "\t", 5)
	text := printable(fields[len(fields)-1])
	switch rr.Header().Rrtype {
	case dns.TypeTLSA, dns.TypeSMIMEA:
		return split(strings.ToUpper(text))
	case dns.TypeDNSKEY, dns.TypeCDNSKEY, dns.TypeRRSIG, dns.TypeDS, dns.TypeCDS, dns.TypeSSHFP, dns.TypeCERT, dns.TypeOPENPGPKEY:
		return split(text)
	}
	return text
}

// split puts a space after every 56 characters of the last field, a key or a hash.
func split(text string) string {
	const width = 56
	start := strings.LastIndexByte(text, ' ') + 1
	for i := start + width; i < len(text); i += width + 1 {
		text = text[:i] + " " + text[i:]
	}
	return text
}

// service writes SVCB and HTTPS (RFC 9460) with quotes only where a value is free text.
func service(rr *dns.SVCB) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d %s", rr.Priority, rr.Target)
	for _, pair := range rr.Value {
		b.WriteString(" " + pair.Key().String())
		switch pair.Key() {
		case dns.SVCB_NO_DEFAULT_ALPN:
		case dns.SVCB_MANDATORY, dns.SVCB_PORT, dns.SVCB_IPV4HINT, dns.SVCB_IPV6HINT, dns.SVCB_ECHCONFIG:
			b.WriteString("=" + pair.String())
		default:
			b.WriteString(`="` + pair.String() + `"`)
		}
	}
	return printable(b.String())
}
