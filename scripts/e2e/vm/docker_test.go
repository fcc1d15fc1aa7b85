//go:build full

package vm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/vm"
)

// TestDockerHost checks what needs a node: its paths and cgroups, and the network drivers that the
// kernel of a test host may lack. The networks hang on a dummy interface.
func TestDockerHost(t *testing.T) {
	t.Parallel()
	n := boot(t, vm.Config{})
	n.container()

	expectAll(t, n.run(`id=$(docker inspect -f '{{.Id}}' web)
		cat /proc/$(docker inspect -f '{{.State.Pid}}' web)/cgroup
		docker run --rm -v /var/lib/docker:/var/lib/docker:ro web /busybox ls $(docker inspect -f '{{.LogPath}}' web) /var/lib/docker/image/overlay2/layerdb/mounts/$id
		docker exec web /busybox grep hostname /proc/self/mountinfo
		ip link show docker0`),
		`/boxd\.service/containers/docker-\w{64}\.scope`, `/var/lib/docker/containers/\w{64}/\w{64}-json\.log`, `mount-id`, `/docker/containers/\w{64}/hostname`)

	n.run("sudo sh -ec 'ip link add none0 type dummy; ip link set none0 up'")
	for name, c := range map[string]struct{ options, route string }{
		"macvlan on a VLAN":       {"-d macvlan -o parent=none0.10", `default via 10\.80\.0\.1`},
		"ipvlan on a VLAN":        {"-d ipvlan -o parent=none0.10", `default via 10\.80\.0\.1`},
		"ipvlan in layer 3":       {"-d ipvlan -o parent=none0 -o ipvlan_mode=l3", `default dev eth0`},
		"ipvlan without a parent": {"-d ipvlan", `^[^d]*10\.80\.0\.0/24`},
	} {
		t.Run(name, func(t *testing.T) {
			n := n.in(t)
			n.run("docker network create --subnet 10.80.0.0/24 " + c.options + " lan && docker run -d --name peer --network lan web /busybox sleep 1000")
			expectAll(t, n.run("docker run --rm --network lan web /busybox sh -c '/busybox ip route; /busybox ping -c1 -W20 peer'"), c.route, "1 packets received")
			n.run("docker network disconnect lan peer")
			require.NotContains(t, n.run("docker exec peer /busybox ip link"), "eth0")
			n.run("docker rm -f peer && docker network rm lan")
			require.NotRegexp(t, `none0\.10|dm-`, n.run("ip link"))
		})
	}
}
