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
	require.Contains(t, names("../zfs"), "is not the name of an extension")
	require.Contains(t, check("packages: [open-iscsi]"), "open-iscsi is in the extension iscsi")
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
