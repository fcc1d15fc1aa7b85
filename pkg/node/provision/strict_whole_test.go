package provision

import (
	"fmt"
	"strings"
	"testing"
)

// networkOf takes pairs of a file's name in /etc/systemd/network and its lines, separated by "|".
func networkOf(pairs ...string) string {
	var list []string
	for i := 0; i < len(pairs); i += 2 {
		list = append(list, fmt.Sprintf("{path: /etc/systemd/network/%s, contents: {inline: %q}}", pairs[i], strings.ReplaceAll(pairs[i+1], "|", "\n")))
	}
	return "storage: {files: [" + strings.Join(list, ", ") + "]}\n"
}

func TestNetworksThatCannotWork(t *testing.T) {
	const (
		bond   = "[NetDev]|Name=bond0|Kind=bond"
		ports  = "[Match]|Name=e*|[Network]|Bond=bond0"
		bonded = "[Match]|Name=bond0|[Network]|DHCP=yes"
		vlan   = "[NetDev]|Name=v7|Kind=vlan|[VLAN]|Id=7"
		tunnel = "[NetDev]|Name=wg0|Kind=wireguard|[WireGuard]|"
		dhcp   = "[Match]|Name=eth0|[Network]|DHCP=ipv4"
	)
	expectVerdicts(t, []verdict{
		{networkOf("10-a.network", "[Match]|Name=e*|[Link]|MTUBytes=9000"), "gives no address"},
		{networkOf("10-a.network", "[Match]|Driver=virtio_net|[Link]|MTUBytes=9000"), "gives no address"},
		{networkOf("10-a.network", "[Match]|Driver=veth|[Link]|MTUBytes=9000"), ""},
		{networkOf("a.network", "[Match]|MACAddress=02:00:00:00:00:01|[Network]|DNS=192.0.2.1|Gateway=192.0.2.1"), "gives no address"},
		{networkOf("10-a.network", "[Match]|Name=e*|[Link]|MTUBytes=9000", "10-a.network.d/b.conf", "[Network]|DHCP=yes"), ""},
		{networkOf("10-a.network", "[Match]|Name=eth0|[Address]|Address=192.0.2.5/24"), ""},
		{networkOf("10-a.network", "[Match]|Name=eth0|[Network]|IPv6AcceptRA=yes"), ""},
		{networkOf("10-a.network", "[Match]|Name=en*|[Network]|DHCP=no"), "nobody can log in"},
		{networkOf("10-a.network", "[Match]|Type=ether|[Link]|Unmanaged=yes"), "nobody can log in"},
		{networkOf("10-a.network", dhcp+"|[Link]|ActivationPolicy=down"), "nobody can log in"},
		{networkOf("10-a.network", "[Match]|Name=eth1|[Network]|DHCP=no"), ""},
		{networkOf("10-a.network", dhcp, "20-b.network", "[Match]|Name=*|[Network]|DHCP=no"), ""},
		{networkOf("10-a.network", "[Match]|Name=cali*|[Link]|Unmanaged=yes"), ""},
		{networkOf("80-ethernet.network.d/a.conf", "[Network]|DHCP=no"), "nobody can log in"},
		{networkOf("80-ethernet.network.d/a.conf", "[Link]|MTUBytes=9000"), ""},
		{"storage: {links: [{path: /etc/systemd/network/80-ethernet.network, target: /dev/null}]}", "nobody can log in"},
		{networkOf("10-a.netdev", bond, "10-a.network", ports, "20-b.network", bonded), ""},
		{networkOf("10-a.netdev", bond, "10-a.network", ports, "20-b.network", "[Match]|Name=bond0|[Network]|DHCP=no"), "nobody can log in"},
		{
			networkOf("10-a.network", "[Match]|Name=e*|[Network]|DHCP=no", "20-b.netdev", "[NetDev]|Name=lo1|Kind=dummy", "20-b.network", "[Match]|Name=lo1|[Network]|Address=192.0.2.5/32"),
			"nobody can log in",
		},
		{networkOf("10-a.network", ports), "nothing creates the device bond0"},
		{networkOf("20-b.network", bonded), "nothing creates the device bond0"},
		{networkOf("10-a.netdev", bond, "10-a.network", ports), "bond0 stays down"},
		{networkOf("10-a.netdev", bond, "20-b.network", bonded), "no .network file of a card has Bond=bond0"},
		{networkOf("10-a.netdev", bond, "10-a.network", ports+"|Address=192.0.2.5/24", "20-b.network", "[Match]|Name=bond0|[Network]|DHCP=no"), "nobody can log in"},
		{networkOf("10-a.netdev", bond, "10-a.network", "[Match]|Name=e*|[Network]|Bridge=bond0", "20-b.network", bonded), "that device is a bond"},
		{networkOf("10-a.netdev", "[NetDev]|Name=bond0|Kind=bonding", "10-a.network", ports, "20-b.network", bonded), "Kind=bonding will not work"},
		{networkOf("10-a.netdev", "[NetDev]|Name=v7|Kind=vlan", "10-a.network", dhcp+"|VLAN=v7", "20-b.network", "[Match]|Name=v7|[Network]|DHCP=yes"), "without Id="},
		{networkOf("10-a.netdev", vlan+"000"), "from 0 to 4094"},
		{networkOf("10-a.netdev", tunnel+"PrivateKey=CHANGEME"), "is not a key"},
		{networkOf("10-a.netdev", tunnel+"PrivateKey="+strings.Repeat("A", 43)+"="), ""},
		{networkOf("10-a.netdev", tunnel+"PrivateKeyFile=/etc/wg.key"), "nothing creates /etc/wg.key"},
		{networkOf("10-a.network", "[Match]|Name=ens18|[Network]|DHCP=no|Gateway=192.0.2.1"), "has a gateway"},
		{networkOf("10-a.network", "[Match]|Name=e*|[Network]|DHCP=yes", "20-b.network", dhcp), "that is 10-a.network"},
		{networkOf("zz-default.network.d/a.conf", "[Network]|KeepConfiguration=yes"), "there is no zz-default.network"},
		{oneFile("/etc/systemd/networkd/a.network.d/a.conf", "[Network]"), "nothing reads"},
		{oneFile("/etc/netplan/a.yaml", "network: {version: 2, ethernets: {eth0: {dhcp4: false}}}"), "nobody can log in"},
		{oneFile("/etc/netplan/a.yaml", "network: {version: 2, ethernets: {eth0: {dhcp6: true}}}"), ""},
		{networkOf("10-a.netdev", vlan, "10-a.network", dhcp), "v7 will not be created"},
		{networkOf("10-a.netdev", vlan, "10-a.network", dhcp+"|VLAN=v7", "20-b.network", "[Match]|Name=v7|[Network]|DHCP=yes"), ""},
	})
}

func TestDevicesThatNothingCreates(t *testing.T) {
	formats := func(device string) string {
		return "storage: {disks: [{device: /dev/vdb, partitions: [{label: data}]}], filesystems: [{device: " + device + ", format: ext4}]}"
	}
	expectVerdicts(t, []verdict{
		{formats("/dev/disk/by-partlabel/data"), ""},
		{formats("/dev/disk/by-partlabel/date"), "did you mean /dev/disk/by-partlabel/data"},
		{formats("/dev/md/data"), "nothing creates /dev/md/data"},
		{unitsOf("mnt-a.mount", "[Mount]|What=/dev/mapper/vg-a|Where=/mnt/a"), "nothing creates /dev/mapper/vg-a"},
		{unitsOf("mnt-a.mount", "[Mount]|What=LABEL=old|Where=/mnt/a"), ""},
		{unitsOf("mnt-a.mount", "[Mount]|What=LABEL=DATA|Where=/mnt/a") + "storage: {filesystems: [{device: /dev/vdb, format: ext4, label: data}]}", "did you mean"},
		{oneFile("/etc/fstab", "/dev/md/a /mnt/a xfs nofail"), "nothing creates /dev/md/a"},
	})
}

// beside joins two configs that have only files.
func beside(a, b string) string {
	return strings.TrimSuffix(strings.TrimSpace(a), "]}") + ", " + strings.TrimPrefix(b, "storage: {files: [")
}

func TestHealthChecksThatCannotPass(t *testing.T) {
	check := func(text string) string { return oneFile("/etc/corebox/health.d/shop", text) }
	expectVerdicts(t, []verdict{
		{check("# The shop isn't up.\ngrep -q up /run/shop"), ""},
		{check("if true; then\necho\nfi"), "a command of its own"},
		{check("#!/bin/sh\nif true; then\necho\nfi"), ""},
		{check("nc -z localhost 80"), "no program nc"},
	})
}

func TestWhatBlocksLogins(t *testing.T) {
	static := networkOf("a.network", "[Match]|Name=e*|[Network]|Address=192.0.2.5/24")
	bridged := networkOf("a.netdev", "[NetDev]|Name=br0|Kind=bridge", "a.network", "[Match]|Name=e*|[Network]|Bridge=br0", "b.network", "[Match]|Name=br0|[Network]|DHCP=yes")
	firewall := func(text string) string { return oneFile("/etc/corebox/firewall.conf", text) }
	sshd := func(text string) string { return oneFile("/etc/ssh/sshd_config.d/a.conf", text) }
	expectVerdicts(t, []verdict{
		{sshd("ListenAddress 127.0.0.1"), "ListenAddress has only loopback"},
		{sshd("ListenAddress [::1]:2222\nListenAddress localhost"), "ListenAddress has only loopback"},
		{sshd("ListenAddress 127.0.0.1\nListenAddress 192.0.2.5"), ""},
		{sshd("AllowUsers core@127.0.0.0/8"), "AllowUsers has only loopback"},
		{sshd("AllowUsers core root@::1"), ""},
		{sshd("ForceCommand internal-sftp"), "nobody gets a shell"},
		{sshd("Match User upload\nForceCommand internal-sftp"), ""},
		{beside(sshd("ListenAddress 192.0.2.6"), static), "none of the addresses"},
		{beside(sshd("ListenAddress 192.0.2.5"), static), ""},
		{firewall("allow tcp 22\nallow tcp 80 on wg0"), "nothing creates that device"},
		{beside(firewall("allow tcp 22\nallow tcp 80 on eth0"), bridged), "arrive on br0"},
		{beside(firewall("allow tcp 22 on br0"), bridged), ""},
		{beside(firewall("allow tcp 80"), oneFile(units+"sshd.service.d/a.conf", "[Service]\nExecStart=\nExecStart=/usr/bin/sshd -o Port=2222")), "allow tcp 2222"},
		{"storage: {links: [{path: /etc/systemd/system/sshd.service, target: /dev/null}]}", "nobody can log in"},
		{"passwd: {users: [{name: core, shell: /sbin/nologin}]}", "core has no shell"},
		{oneFile("/etc/nologin", "closed"), "nobody but root"},
		{"systemd: {units: [{name: systemd-user-sessions.service, mask: true}]}", "nobody but root"},
		{"systemd: {units: [{name: multi-user.target, mask: true}]}", "cannot reach sshd"},
		{"storage: {links: [{path: /etc/systemd/system/default.target, target: /usr/lib/systemd/system/rescue.target}]}", "starts no sshd"},
		{oneFile("/etc/profile.d/a.sh", "echo hello\nexit 0\n"), "ends every login shell"},
		{oneFile("/etc/profile.d/a.sh", "if false; then\n  exit 0\nfi\n"), ""},
		{oneFile(units+"sshd.service.d/a.conf", "[Service]\nIPAddressDeny=any\nIPAddressAllow=localhost"), "cuts sshd off"},
		{oneFile(units+"sshd.service.d/a.conf", "[Service]\nIPAddressDeny=any\nIPAddressAllow=10.0.0.0/8"), ""},
	})
}

func TestKernelArgumentsThatNothingReads(t *testing.T) {
	arguments := func(list string) string { return fmt.Sprintf("kernel_arguments: {should_exist: [%q]}\n", list) }
	verdicts := []verdict{
		{arguments("mitigations=off nosmt hugepagesz=1G intel_iommu=on console=ttyS1 net.ifnames=0 nvidia-drm.modeset=1 sysctl.vm.swappiness=1 page-alloc.shuffle=0 systemd.journald.max_level_store=info systemd.log-level=debug"), ""},
		{arguments("role=web") + unitsOf("a.service", "[Unit]|ConditionKernelCommandLine=role=web"), ""},
		{arguments("systemd.unit=rescue.target"), "nobody can log in"},
		{arguments("systemd.mask=sshd.service"), "nobody can log in"},
	}
	for argument := range strings.FieldsSeq(`ip=dhcp nameserver=192.0.2.1 bond=bond0:eth0 ignition.firstboot ds=nocloud selinux=0 crashkernel=256M
		vm.swappiness=1 mitigatons=off role=web swapaccount=1 systemd.unti=a systemd.unified_cgroup_hierarchy=false`) {
		verdicts = append(verdicts, verdict{arguments(argument), "has no effect"})
	}
	expectVerdicts(t, verdicts)
}

func TestPackagesThatAreBuiltIn(t *testing.T) {
	for list, want := range map[string]string{
		"[qemu-guest-agent, curl, ca-certificates, xz-utils]": "", "[]": "", "[curl, git, vim]": "not built in: git, vim",
		"[[curl, '8.0']]": "a package with a version", "curl": "no package manager", "[{apt: [curl]}, jq]": "", "[{apt: [git]}]": "not built in: git",
	} {
		report := Check(Document{Text: []byte(cloud + "packages: " + list)}, applets)
		if got := report.String(); !strings.Contains(got, want) || report.Failed() != (want != "") {
			t.Errorf("%s gave %q, want %q", list, got, want)
		}
	}
}

func TestSettingsFilesHaveALimit(t *testing.T) {
	padding := strings.Repeat("# comment\n", 110_000)
	expectVerdicts(t, []verdict{
		{oneFile("/etc/containers/systemd/a.container", "[Container]\nImage=a\n"+padding), "error: larger than 1 MiB"},
		{oneFile(units+"a.service", "[Service]\nExecStart=sh\n"+padding), "error: larger than 1 MiB"},
		{oneFile("/etc/containers/systemd/data.txt", padding), ""},
	})
}
