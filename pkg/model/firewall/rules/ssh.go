package rules

import (
	"io/fs"
	"net"
	"slices"

	"github.com/corebox-os/corebox/pkg/login/sshconfig"
)

// SSHPorts returns the ports on which sshd listens, by its configuration below root.
func SSHPorts(root fs.FS) []uint16 {
	const defaultPort = 22
	config, _ := sshconfig.Load(sshconfig.Source{Root: root}) // sshd reports its own problems
	var ports []uint16
	for _, endpoint := range config.Global().Endpoints() {
		_, text, _ := net.SplitHostPort(endpoint.Address) // an error leaves no number
		if port := portNumber(text); port != 0 && !slices.Contains(ports, port) {
			ports = append(ports, port)
		}
	}
	if len(ports) == 0 {
		return []uint16{defaultPort}
	}
	return ports
}
