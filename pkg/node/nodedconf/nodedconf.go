// Package nodedconf parses the files that an operator writes for noded: its settings, cluster.conf,
// dns.conf, services and templates. noded and the check of configs both use it.
package nodedconf

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/settings"
)

// File holds the settings, in up to MaxSize bytes.
const (
	File    = "/etc/corebox/noded.conf"
	MaxSize = settings.MaxSize
)

// Settings is the content of File.
type Settings struct {
	MetricsListen string // for net.Listen; empty for no metrics
}

// Parse reads the text of File.
func Parse(text string) (s Settings, err error) {
	err = settings.Parse(text, settings.Keys{"METRICS_LISTEN": s.setMetricsListen})
	return s, err
}

func (s *Settings) setMetricsListen(text string) error {
	host, portText, splitErr := net.SplitHostPort(text)
	port, portErr := strconv.ParseUint(portText, 10, 16)
	_, addressErr := netip.ParseAddr(host)
	validHost := host == "" || host == "localhost" || addressErr == nil
	if splitErr != nil || portErr != nil || port == 0 || !validHost {
		return fmt.Errorf("%q is not [ADDRESS]:PORT, such as :9111 or 10.0.0.1:9111", text)
	}
	// After a boot, the metrics could take such a port first.
	if slices.Contains([]uint64{layout.EnginePort, layout.ClientPort, layout.PeerPort, layout.JoinPort, layout.InspectPort}, port) {
		return fmt.Errorf("the cluster itself uses port %d; choose another, such as 9111", port)
	}
	s.MetricsListen = text
	return nil
}
