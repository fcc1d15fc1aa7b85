package provision

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckOfExtensions(t *testing.T) {
	const uses = "runcmd: [iscsiadm -m session]\nwrite_files: [{path: /etc/iscsi/iscsid.conf, content: a}%s]\n"
	check := func(text string) string { return Check(Document{Text: []byte(cloud + text)}, applets).String() }
	names := func(text string) string {
		return check(fmt.Sprintf(uses, ", {path: /etc/corebox/extensions.d/a.conf, content: "+text+"}"))
	}
	require.Contains(t, check(fmt.Sprintf(uses, "")), "no program iscsiadm")
	require.Contains(t, check(fmt.Sprintf(uses, "")), "name the extension iscsi")
	require.Empty(t, names("iscsi zfs"))
	require.Contains(t, names("zsf"), "corebox has no extension zsf")
	require.Contains(t, names("lvm2"), "lvm2 is a package; name the extension iscsi")
	require.Contains(t, names("../zfs"), "is not the name of an extension")
	require.Empty(t, check("packages: [open-iscsi, lvm2, wireguard, zfsutils-linux]\n"+fmt.Sprintf(uses, "")), "a warning would fail --strict")
}

func TestExtensionExcusesOnlyWhatItHas(t *testing.T) {
	check := func(file, names, more string) string {
		const config = "write_files: [{path: /etc/corebox/extensions.d/%s, content: %s}, {path: /etc/modules-load.d/a.conf, content: hfsplus}]\nruncmd: [%s]\n"
		return Check(Document{Text: fmt.Appendf(nil, cloud+config, file, names, more)}, applets).String()
	}
	require.Empty(t, check("a.conf", "iscsi modules network zfs", "vgs, /usr/sbin/iptables -L, wg show, zpool import -a"))
	warnings := check("a.conf", "network", "wg show, wg-quick up wg0, python3 a.py, zpool import -a")
	require.NotContains(t, warnings, "no program wg;")
	require.Contains(t, warnings, "no program wg-quick; use a .netdev file")
	require.Contains(t, warnings, "no program python3; run it in a container")
	require.Contains(t, warnings, "no program zpool; name the extension zfs")
	require.Contains(t, warnings, "no kernel module hfsplus; the extension modules")
	require.NotContains(t, check("a.conf", "owners", "python3 a.py"), "no program")
	require.Contains(t, check("a", "zfs", "zpool list"), "must end in .conf")
}

func TestPackagesNameExtensions(t *testing.T) {
	n := newNode(t)
	require.NoError(t, n.boot(cloud+"packages: [curl, lvm2, wireguard, open-iscsi]"))
	n.expect("/etc/corebox/extensions.d/cloud-config-iscsi.conf", "<iscsi\n>")
	n.expect("/etc/corebox/extensions.d/cloud-config-network.conf", "<network\n>")
	n.commands.Reset()
	require.NoError(t, n.apply(cloud+"packages: [lvm2]", 0))
	require.FileExists(t, n.path("/etc/corebox/extensions.d/cloud-config-iscsi.conf"))
	require.NoFileExists(t, n.path("/etc/corebox/extensions.d/cloud-config-network.conf"))
	require.Contains(t, n.commands.String(), "restart -- corebox-extensions.service")
}
