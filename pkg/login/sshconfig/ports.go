package sshconfig

import (
	"io/fs"
	"net"
	"slices"
	"strconv"
)

// Ports returns the ports on which sshd listens, by its configuration below root.
func Ports(root fs.FS) []uint16 {
	const defaultPort = 22
	config, _ := Load(Source{Root: root}) // sshd reports its own problems
	var ports []uint16
	for _, endpoint := range config.Global().Endpoints() {
		_, text, _ := net.SplitHostPort(endpoint.Address) // an error leaves no number
		number, err := strconv.ParseUint(text, 10, 16)
		if port := uint16(number); err == nil && port != 0 && !slices.Contains(ports, port) {
			ports = append(ports, port)
		}
	}
	if len(ports) == 0 {
		return []uint16{defaultPort}
	}
	return ports
}
