//go:build !client

package provision

const timeSourceFile = "/run/systemd/timesyncd.conf.d/10-platform.conf"

// WriteTimeSource gives systemd-timesyncd the cloud's own NTP servers, if it has any. They are
// fallbacks, so that those of a config or of DHCP come first.
func (n *Node) WriteTimeSource() error {
	servers := n.Host.TimeServers()
	if servers == "" {
		return nil
	}
	return n.writeFile(timeSourceFile, "[Time]\nFallbackNTP="+servers+"\n")
}
