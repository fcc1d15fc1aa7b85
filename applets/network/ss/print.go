package ss

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"math/bits"
	"os"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/netx"
)

// A column of ss: what parts it from the one before, and on which side its text stands.
type column struct {
	heading, delimiter string
	right              bool
	width              int
}

// noPort marks a cell with the inode of a unix socket, where others have a port: a space
// goes before it, not a colon.
const noPort = "\x00"

func (q *query) print(sockets []netx.Socket) error {
	columns := []column{
		{heading: "Netid"}, {heading: "State", delimiter: " "}, {heading: "Recv-Q", delimiter: " "}, {heading: "Send-Q", delimiter: " "},
		{heading: "Local Address", delimiter: " ", right: true}, {heading: "Port", delimiter: ":"},
		{heading: "Peer Address", delimiter: " ", right: true}, {heading: "Port", delimiter: ":"}, {heading: "Process"},
	}
	// A column in which everything would be the same is left out.
	oneKind := !q.unix && q.tcp != q.udp
	oneState := bits.OnesCount32(q.wantedStates()) == 1
	rows := lists.Map(sockets, q.row)
	first := true
	for i := range columns {
		c := &columns[i]
		if i == 0 && oneKind || i == 1 && oneState {
			c.width = -1
			continue
		}
		if first {
			c.delimiter, first = "", false
		}
		if !q.noHeading {
			c.width = len(c.heading)
		}
		for _, row := range rows {
			c.width = max(c.width, len(strings.TrimPrefix(row[i], noPort)))
		}
	}
	if !q.noHeading {
		headings := lists.Map(columns, func(c column) string { return c.heading })
		q.line(columns, headings)
	}
	for _, row := range rows {
		q.line(columns, row)
	}
	return nil
}

func (q *query) line(columns []column, cells []string) {
	w := q.call.Out
	for i, c := range columns {
		if c.width < 0 {
			continue
		}
		delimiter := c.delimiter
		text, isNode := strings.CutPrefix(cells[i], noPort)
		if isNode {
			delimiter = " "
		}
		w.WriteString(delimiter)
		if c.right {
			fmt.Fprintf(w, "%*s", c.width, text)
		} else {
			fmt.Fprintf(w, "%-*s", c.width, text)
		}
	}
	w.WriteByte('\n')
}

func (q *query) row(s netx.Socket) []string {
	row := []string{s.Type, netx.SocketStates().Of(s.State), fmt.Sprintf("%-6d", s.Received), fmt.Sprintf("%-6d", s.Unsent)}
	if strings.HasPrefix(s.Type, "u_") {
		path := cmp.Or(s.Path, "*")
		row = append(row, path, fmt.Sprintf(noPort+"%d", s.Inode), "*", fmt.Sprintf(noPort+"%d", s.PeerNode))
	} else {
		host, port := q.address(s, true)
		peer, peerPort := q.address(s, false)
		row = append(row, host, port, peer, peerPort)
	}
	return append(row, q.process(s))
}

func (q *query) process(s netx.Socket) string {
	users := lists.Map(q.holders[s.Inode], func(h netx.Holder) string { return fmt.Sprintf("(%q,pid=%d,fd=%d)", h.Name, h.PID, h.FD) })
	if len(users) == 0 {
		return ""
	}
	return " users:(" + strings.Join(users, ",") + ")"
}

// summarise prints the counters of ss -s.
func summarise(w io.Writer) error {
	count := map[string]int{}
	for _, name := range []string{"/proc/net/sockstat", "/proc/net/sockstat6"} {
		file, err := os.Open(name)
		if err != nil && name == "/proc/net/sockstat" {
			return cli.Cannot("read", name, err)
		} else if err != nil {
			continue
		}
		for lines := bufio.NewScanner(file); lines.Scan(); {
			kind, rest, _ := strings.Cut(lines.Text(), ":")
			fields := strings.Fields(rest)
			for i := 0; i+1 < len(fields); i += 2 {
				var n int
				fmt.Sscan(fields[i+1], &n)
				count[kind+" "+fields[i]] = n
			}
		}
		file.Close()
	}
	established := 0
	for _, family := range []int{2, 10} {
		sockets, err := netx.InternetSockets(6, family, 1<<netx.Established|1<<8)
		if err == nil {
			established += len(sockets)
		}
	}
	tcp4, tcp6, waiting := count["TCP inuse"], count["TCP6 inuse"], count["TCP tw"]
	total := count["TCP alloc"] + waiting
	fmt.Fprintf(w, "Total: %d\n", count["sockets used"])
	fmt.Fprintf(w, "TCP:   %d (estab %d, closed %d, orphaned %d, timewait %d)\n\n", total, established, total-(tcp4+tcp6-waiting), count["TCP orphan"], waiting)
	fmt.Fprintln(w, "Transport Total     IP        IPv6")
	line := func(name string, ip4, ip6 int) { fmt.Fprintf(w, "%s\t  %-9d %-9d %-9d\n", name, ip4+ip6, ip4, ip6) }
	udp4, udp6 := count["UDP inuse"]+count["UDPLITE inuse"], count["UDP6 inuse"]+count["UDPLITE6 inuse"]
	line("RAW", count["RAW inuse"], count["RAW6 inuse"])
	line("UDP", udp4, udp6)
	line("TCP", tcp4, tcp6)
	line("INET", count["RAW inuse"]+udp4+tcp4, count["RAW6 inuse"]+udp6+tcp6)
	line("FRAG", count["FRAG inuse"], count["FRAG6 inuse"])
	fmt.Fprintln(w)
	return nil
}
