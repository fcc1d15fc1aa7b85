//go:build full

package vm_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/corebox-os/corebox/scripts/vm"
)

const describedNetwork = `version: 2
ethernets:
  eth0:
    match: {macaddress: "52:54:00:12:34:56"}
    set-name: eth0
    addresses: [10.0.2.15/24, "2001:db8::5/64"]
    routes: [{to: default, via: 10.0.2.2}, {to: 198.51.100.0/24, via: 172.31.1.1, table: 7}]
    routing-policy: [{from: 10.0.2.15/32, to: 198.51.100.0/24, table: 7, priority: 70}]
    nameservers: {addresses: [10.0.2.3], search: [example.test]}
  first: {match: {macaddress: "02:00:00:00:00:01"}, set-name: lan0}
  second: {match: {macaddress: "02:00:00:00:00:02"}}
bonds:
  bond0: {interfaces: [first, second], mtu: 1400, parameters: {mode: active-backup, primary: first, mii-monitor-interval: 100}}
vlans:
  vlan7: {id: 7, link: bond0}
bridges:
  br0: {interfaces: [vlan7], addresses: [192.0.2.7/28], parameters: {stp: false}}
`

// networkUserData names the fourth and fifth card as configs for other systems do.
const networkUserData = `#cloud-config
hostname: quay
bootcmd: [echo boot >> /var/order]
runcmd: [echo run >> /var/order]
write_files:
  - path: /etc/systemd/network/static.network
    content: "[Match]\nName=eth3\n[Network]\nAddress=192.0.2.17/28\n"
  - path: /etc/NetworkManager/system-connections/bond.nmconnection
    content: "[connection]\ntype=bond\ninterface-name=bond1\n[bond]\nmode=balance-xor\n[ipv4]\nmethod=disabled\n"
  - path: /etc/NetworkManager/system-connections/port.nmconnection
    content: "[connection]\ntype=ethernet\ninterface-name=eth4\nmaster=bond1\nslave-type=bond\n"
  - path: /etc/NetworkManager/system-connections/vlan.nmconnection
    content: "[connection]\ntype=vlan\n[vlan]\nid=9\nparent=bond1\n[ipv4]\nmethod=manual\naddress1=192.0.2.33/28\n"
`

// TestDescribedNetwork gives a node five cards, and a NoCloud drive on an IDE channel that the
// firmware has left off. The network must be as described at the first boot and at the next.
func TestDescribedNetwork(t *testing.T) {
	t.Parallel()
	seed, drive := t.TempDir(), filepath.Join(t.TempDir(), "seed.iso")
	for name, text := range map[string]string{"user-data": networkUserData, "network-config": describedNetwork, "meta-data": "instance-id: a\n", "vendor-data": ""} {
		writeConfig(t, filepath.Join(seed, name), text)
	}
	command(t, exec.Command("bsdtar", "-cf", drive, "--format=iso9660", "--options=volume-id=cidata", "-C", seed, "."))
	args := []string{"-machine", "pc", "-drive", "if=none,id=seed,media=cdrom,file=" + drive, "-device", "ide-cd,bus=ide.1,drive=seed"}
	for i := 1; i <= 4; i++ {
		args = append(args, "-netdev", fmt.Sprintf("hubport,id=h%d,hubid=%[1]d", i),
			"-device", fmt.Sprintf("virtio-net-pci,netdev=h%d,mac=02:00:00:00:00:0%[1]d,addr=1%[1]d,romfile=", i))
	}
	n := boot(t, vm.Config{Args: args})
	check := func(order string) {
		n.prints(settled, "",
			"timeout 300 sh -c 'until [ $(ip -4 -o addr | grep -c 192.0.2) = 3 ]; do sleep 1; done'; ip -4 -o addr | awk '$2 != \"lo\" {print $2, $4}' | sort",
			"bond1.9 192.0.2.33/28\nbr0 192.0.2.7/28\nens19 192.0.2.17/28\neth0 10.0.2.15/24",
			"ls /run/systemd/netif/leases; ip -6 addr show eth0 | grep -o 2001:db8::5/64; grep -v '^#' /etc/resolv.conf", "2001:db8::5/64\nnameserver 10.0.2.3\nsearch example.test",
			"ip route | grep -o 'default via [0-9.]* dev eth0 proto static'; ip route show table 7 | grep -o 'via 172.31.1.1'; ip rule | grep -c ^70:", "default via 10.0.2.2 dev eth0 proto static\nvia 172.31.1.1\n1",
			"cd /sys/class/net; cat bond0/bonding/mode bond0/bonding/primary bond0/mtu bond0/address ens18/master/bonding/miimon bond1/bonding/mode bond1/bonding/slaves; ls br0/brif",
			"active-backup 1\nlan0\n1400\n02:00:00:00:00:01\n100\nbalance-xor 2\nens20\nvlan7",
			"journalctl -b -o cat -u systemd-networkd -u systemd-udevd | grep -E '^/etc/systemd/network|[Ff]ailed to rename' || :", "",
			"sudo systemctl start afterburn && grep -h HOSTNAME /run/metadata/afterburn; grep PRIVATE /run/metadata/flatcar",
			"AFTERBURN_CUSTOM_HOSTNAME=quay\nAFTERBURN_PROXMOXVE_HOSTNAME=quay\nCOREOS_CUSTOM_PRIVATE_IPV4=10.0.2.15",
			"cat /var/order", order)
		if t.Failed() {
			log, _ := n.try("ip addr; ip route show table all; journalctl -b -u corebox-provision -u systemd-networkd -u systemd-udevd -u coreos-metadata")
			t.Log(log)
		}
	}
	check("boot\nrun")
	n.powerCycle()
	check("boot\nrun\nboot")
}
