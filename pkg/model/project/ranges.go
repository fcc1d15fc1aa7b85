package project

import "slices"

// PortsForOneClient returns the declared ports that a server opens only for a transfer, as FTP and TURN servers do. Those are
// the ranges of three or more ports that are not all open, if the server also listens on another port.
func PortsForOneClient(declared, open []uint16) (all []uint16) {
	const shortestRange = 3
	ports := slices.Compact(slices.Sorted(slices.Values(declared)))
	isClosed := func(port uint16) bool { return !slices.Contains(open, port) }
	for len(ports) > 0 {
		length := 1
		for length < len(ports) && ports[length] == ports[length-1]+1 {
			length++
		}
		if length >= shortestRange && slices.ContainsFunc(ports[:length], isClosed) {
			all = append(all, ports[:length]...)
		}
		ports = ports[length:]
	}
	hasOtherPort := slices.ContainsFunc(open, func(port uint16) bool { return !slices.Contains(all, port) })
	if !hasOtherPort {
		return nil
	}
	return all
}
