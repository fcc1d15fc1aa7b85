package firewall_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/firewall"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

func publishing(ports string) project.Service {
	return project.Service{Name: "web", Definition: project.Definition{"ports": []byte("[" + ports + "]")}}
}

// assign does to the firewall what a group's trial does.
func (h host) assign(group, ports string) {
	h.t.Helper()
	part, err := json.Marshal(publishing(ports))
	require.NoError(h.t, err)
	h.WriteFile(projectdir.Local{Root: "/", Group: group}.DefinitionPath("1"), string(project.Pack(part)))
	h.WriteFile(project.AssignmentPath(group), `{"services": [{"name": "web", "part": "1"}]}`)
	require.NoError(h.t, h.Do(firewall.Host{Root: string(h.Root)}.FollowGroups))
}

func TestDeployedPorts(t *testing.T) {
	c := clustertest.New(t)
	server, client := addHost(t, c), addHost(t, c)
	server.serve(80, 81, 82, 83, 84)
	server.load("allow tcp 22")
	server.assign("shop", `{"published": "80"}, {"published": "81", "host_ip": "127.0.0.1"},
		{"published": "82", "host_ip": "127.198.19.1"}, {"published": "83", "host_ip": "10.77.0.1"}`)
	client.isDroppedBy(server, "tcp 10.77.0.1:80")

	server.load("allow tcp 22\nallow deployed")
	client.reaches("tcp 10.77.0.1:80", "tcp [fd77::1]:80", "tcp 10.77.0.1:83")
	client.isDroppedBy(server, "udp 10.77.0.1:80", "tcp 10.77.0.1:81", "tcp 10.77.0.1:82", "tcp [fd77::1]:83", "tcp 10.77.0.1:84")
	server.says("nodectl firewall", "shop/web allow tcp 80", "allow tcp 82 from nodes containers", "<nil>")

	server.WriteFile(rules.File, "allow all") // an edit that nobody has loaded
	server.WriteFile(projectdir.Local{Root: "/", Group: "damaged"}.DefinitionPath("1"), "")
	server.WriteFile(project.AssignmentPath("damaged"), "{")
	server.assign("blog", `{"published": "84", "protocol": "udp"}`)
	server.assign("shop", `{"published": "81"}`)
	client.reaches("tcp 10.77.0.1:81", "udp 10.77.0.1:84")
	client.isDroppedBy(server, "tcp 10.77.0.1:80", "tcp 10.77.0.1:83")

	server.assign("site", `{"target": 90, "host_ip": "127.198.19.1"}`)
	server.says("nodectl firewall", "site/web allow tcp 62000-63999 from nodes containers")

	server.load("allow deployed from fd77::/64")
	client.reaches("tcp [fd77::1]:81")
	client.isDroppedBy(server, "tcp 10.77.0.1:81")

	foresee := func(s project.Service) ([]string, string) {
		added, warning, err := firewall.Host{Root: string(server.Root)}.Foresee("shop", s)
		require.NoError(t, err)
		return added, warning
	}
	added, warning := foresee(publishing(`{"published": "81"}, {"target": 90}`))
	require.Empty(t, added)
	require.Contains(t, warning, `write "90:90"`)
	added, _ = foresee(publishing(`{"target": 90, "host_ip": "127.198.19.1"}`))
	require.Empty(t, added)
	onHost := publishing(`{"target": 90}, {"target": 91, "published": "1"}, {"target": 443}`)
	projecttest.Set(&onHost, "network_mode", []byte(`"host"`))
	added, warning = foresee(onHost)
	require.Equal(t, []string{"allow tcp 90-91,443 from fd77::/64"}, added)
	require.Empty(t, warning)
}
