package entrance

import (
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// Obstacle says why clients would reach a service although the entrance is closed, or returns "". The text follows the service's name.
func Obstacle(s project.Service) string {
	// These connect to a relay, and bring its visitors in through that connection.
	tunnels := []string{"cloudflared", "cloudflare-tunnel", "ngrok", "frpc", "newt", "rathole", "tailscale", "netbird", "zerotier", "zrok", "inlets-pro", "autossh", "tor"}
	switch mode := s.NetworkMode(); {
	case mode == "host":
		return "uses the node's network"
	case strings.HasPrefix(mode, "container:"):
		return "uses the network of another container"
	case slices.Contains(tunnels, s.ImageName()):
		return "brings visitors in through a tunnel"
	}
	return ""
}
