package ping

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/corebox-os/corebox/applets/network/ping/internal/ping"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

type printer struct {
	call         *cli.Call
	target, name string // the address, and what it is called
}

func (p printer) heading(host string, target netip.Addr, o ping.Options, via string, source netip.Addr) {
	from := ""
	if via != "" {
		from = fmt.Sprintf(" from %v %s:", source, o.Device)
	}
	if target.Is4() {
		const headers = 20 + 8 // of IPv4 and ICMP
		fmt.Fprintf(p.call.Out, "PING %s (%v)%s %d(%d) bytes of data.\n", host, target, from, o.Size, o.Size+headers)
	} else {
		fmt.Fprintf(p.call.Out, "PING %s(%v)%s %d data bytes\n", host, target, from, o.Size)
	}
	p.call.Out.Flush()
}

func (p printer) answer(a ping.Answer) {
	defer p.call.Out.Flush()
	if a.Err != "" {
		fmt.Fprintf(p.call.Out, "From %s icmp_seq=%d %s\n", a.From, a.Seq, a.Err)
		return
	}
	from := a.From
	if from == p.target && p.name != from {
		from = fmt.Sprintf("%s (%s)", p.name, from)
	}
	fmt.Fprintf(p.call.Out, "%d bytes from %s: icmp_seq=%d ttl=%d time=%s ms", a.Size, from, a.Seq, a.TTL, threeDigits(a.RTT))
	if a.Duplicate {
		fmt.Fprint(p.call.Out, " (DUP!)")
	}
	fmt.Fprintln(p.call.Out)
}

// threeDigits gives milliseconds: 0.042, 4.21, 42.1, 421.
func threeDigits(d time.Duration) string {
	digits := 3
	for limit := time.Millisecond; digits > 0 && d >= limit; limit *= 10 {
		digits--
	}
	return fmt.Sprintf("%.*f", digits, float64(d)/float64(time.Millisecond))
}
