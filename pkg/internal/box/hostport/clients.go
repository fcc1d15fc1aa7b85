package hostport

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// HasClients reports whether, in the network namespace of a process, another host has a TCP
// connection to a port on which something listens.
func HasClients(pid int) bool {
	v4, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/tcp", pid)) // a process that has exited has none
	v6, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/tcp6", pid))
	return hasClients(string(v4) + string(v6))
}

// hasClients takes the tables of proc_net_tcp(5).
func hasClients(tables string) bool {
	const (
		listens = "0A"
		// ESTABLISHED, SYN_RECV, FIN_WAIT1, CLOSE_WAIT, LAST_ACK and CLOSING: a response may be on its way.
		busy = "01 03 04 08 09 0B"
	)
	var listening, connected []string
	for line := range strings.Lines(tables) {
		var number, local, remote, state string
		if _, err := fmt.Sscan(line, &number, &local, &remote, &state); err != nil {
			continue
		}
		address, port, _ := strings.Cut(local, ":")
		isItself := strings.HasPrefix(remote, address+":") // as a health check is
		if state == listens {
			listening = append(listening, port)
		}
		if strings.Contains(busy, state) && !isItself {
			connected = append(connected, port)
		}
	}
	return slices.ContainsFunc(connected, func(port string) bool { return slices.Contains(listening, port) })
}
