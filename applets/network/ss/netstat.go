package ss

import (
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/netx"
)

// Netstat prints the tables of the old tool.
func Netstat(c *cli.Call) error {
	q := &query{call: c}
	o := c.Options("", "netstat -tulpn")
	q.flags(o)
	o.Flag(&q.processes, 'p', "program", "show the owning process; other users' need root")
	if _, err := o.Parse(); err != nil {
		return err
	}
	sockets, err := q.read()
	if err != nil {
		return err
	}
	what := "(w/o servers)"
	if q.all {
		what = "(servers and established)"
	} else if q.listening {
		what = "(only servers)"
	}
	if q.tcp || q.udp {
		q.internetTable(sockets, what)
	}
	if q.unix {
		q.unixTable(sockets, what)
	}
	return nil
}

func (q *query) internetTable(sockets []netx.Socket, what string) {
	w := q.call.Out
	fmt.Fprintf(w, "Active Internet connections %s\n", what)
	fmt.Fprintf(w, "Proto Recv-Q Send-Q Local Address           Foreign Address         State      ")
	if q.processes {
		fmt.Fprintf(w, " PID/Program name    ")
	}
	fmt.Fprintln(w)
	for _, protocol := range []string{"tcp", "udp"} {
		for _, s := range sockets {
			if s.Type != protocol {
				continue
			}
			name, state, received, unsent := s.Type, netstatState(s), s.Received, s.Unsent
			if s.IPv6 {
				name += "6"
			}
			if s.State == netx.Listening {
				unsent = 0
			}
			fmt.Fprintf(w, "%-5s %6d %6d %-23s %-23s %-11s", name, received, unsent, q.joined(s, true), q.joined(s, false), state)
			q.program(s)
			fmt.Fprintln(w)
		}
	}
}

func (q *query) joined(s netx.Socket, local bool) string {
	_, port := q.address(s, local)
	host := s.Remote.Addr()
	if local {
		host = s.Local.Addr()
	}
	return host.String() + ":" + port
}

func netstatState(s netx.Socket) string {
	if s.Type == "udp" && s.State == netx.Closed {
		return ""
	}
	return strings.NewReplacer("ESTAB", "ESTABLISHED", "-", "_", "FIN-WAIT-", "FIN_WAIT").Replace(netx.SocketStates().Of(s.State))
}

func (q *query) program(s netx.Socket) {
	if !q.processes {
		return
	}
	text := "-"
	if holders := q.holders[s.Inode]; len(holders) > 0 {
		h := holders[len(holders)-1]
		text = fmt.Sprintf("%d/%s", h.PID, h.Name)
	}
	fmt.Fprintf(q.call.Out, " %-20s", text)
}

func (q *query) unixTable(sockets []netx.Socket, what string) {
	w := q.call.Out
	fmt.Fprintf(w, "Active UNIX domain sockets %s\n", what)
	fmt.Fprintf(w, "Proto RefCnt Flags       Type       State         I-Node  ")
	if q.processes {
		fmt.Fprintf(w, " PID/Program name    ")
	}
	fmt.Fprintln(w, " Path")
	for _, s := range sockets {
		kind, ok := map[string]string{"u_str": "STREAM", "u_dgr": "DGRAM", "u_seq": "SEQPACKET"}[s.Type]
		if !ok {
			continue
		}
		flags, state := "[ ]", ""
		switch s.State {
		case netx.Listening:
			flags, state = "[ ACC ]", "LISTENING"
		case netx.Established:
			state = "CONNECTED"
		}
		fmt.Fprintf(w, "unix  %-6d %-11s %-10s %-13s %-8d", 2, flags, kind, state, s.Inode)
		q.program(s)
		fmt.Fprintf(w, " %s\n", s.Path)
	}
}
