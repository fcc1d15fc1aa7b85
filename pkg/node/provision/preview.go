package provision

import (
	"strings"

	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/internal/network"
)

// PreviewNetwork returns the files that a drive's network-config or network_data.json becomes,
// as one text. It knows no cards, so it cannot tell whether they exist.
func PreviewNetwork(d Document) (string, *document.Report) {
	report := new(document.Report)
	root := document.ParseLastWins(d.Name, document.Normalize(d.Text), report)
	read := network.FromCloudInit
	if root.Get("links") != nil {
		read = network.FromOpenStack
	}
	described := read(root, report)
	if report.Failed() {
		return "", report
	}
	var parts []string
	for _, f := range described.Files(platformPrefix, nil, report) {
		parts = append(parts, "# "+network.Dir+f.Name+"\n"+f.Text)
	}
	if len(parts) == 0 {
		return "# No files: all cards use DHCP.\n", report
	}
	return strings.Join(parts, "\n"), report
}
