package hostport

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// listens is the state LISTEN in proc_net_tcp(5).
const listens = "0A"

// HasClients reports whether, in the network namespace of a process, another host has a TCP
// connection to a port on which something listens.
func HasClients(pid int) bool { return hasClients(tcpTables(pid)) }

// Listening returns the TCP ports that are open on all addresses of a process's network namespace, or only on 127.0.0.1.
func Listening(pid int) (ports []string) {
	for line := range strings.Lines(tcpTables(pid)) {
		var number, address, remote, state string
		var port, remotePort uint16
		_, err := fmt.Sscanf(strings.ReplaceAll(line, ":", " "), "%s %s %x %s %x %s", &number, &address, &port, &remote, &remotePort, &state)
		switch {
		case err != nil, state != listens:
		case strings.Trim(address, "0") == "":
			ports = append(ports, fmt.Sprint(port))
		case address == "0100007F":
			ports = append(ports, fmt.Sprint("127.0.0.1:", port))
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}

func tcpTables(pid int) string {
	v4, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/tcp", pid)) // a process that has exited has none
	v6, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/tcp6", pid))
	return string(v4) + string(v6)
}

// hasClients takes the tables of proc_net_tcp(5).
func hasClients(tables string) bool {
	// ESTABLISHED, SYN_RECV, FIN_WAIT1, CLOSE_WAIT, LAST_ACK and CLOSING: a response may be on its way.
	const busy = "01 03 04 08 09 0B"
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
