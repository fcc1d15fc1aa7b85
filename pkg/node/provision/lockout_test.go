package provision

import (
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/login/lockout"
	"github.com/corebox-os/corebox/pkg/node/config"
)

const (
	thirdKey     = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDrQUUe8tpojXOKy7S9TEfte+bxkcgo3hD+iWkNA57Eb"
	coreWithKey  = "{name: core, ssh_authorized_keys: [" + publicKey + "]}"
	guestWithKey = "{name: guest, ssh_authorized_keys: [" + secondKey + "]}"
	lockedOut    = "no administrator could log in"
)

func usersConfig(users ...string) string {
	return butane + "passwd: {users: [" + strings.Join(users, ", ") + "]}\n"
}

func withFile(name, text string) string {
	return "storage: {files: [{path: " + name + ", contents: {inline: '" + text + "'}}]}\n"
}

// cloudInitTab returns the user data that Proxmox generates.
func cloudInitTab(name string, keys ...string) string {
	return cloud + "hostname: " + name + "\nmanage_etc_hosts: true\nssh_authorized_keys: [" + strings.Join(keys, ", ") + "]\nusers: [default]\n"
}

// enableSSH makes a link of the image that rootfs.Files cannot hold.
func (n *testNode) enableSSH() {
	const dir = "/etc/systemd/system/multi-user.target.wants"
	n.must(os.MkdirAll(n.path(dir), 0o755))
	n.must(os.Symlink("/usr/lib/systemd/system/sshd.service", n.path(dir+"/sshd.service")))
}

func TestApplyKeepsAnAdministrator(t *testing.T) {
	const masked = "systemd: {units: [{name: sshd.service, mask: true}]}"
	for name, c := range map[string]struct {
		config  string
		refused bool
	}{
		"no key":                            {butane, true},
		"only a guest":                      {usersConfig(guestWithKey), true},
		"only a password":                   {usersConfig("{name: core, password_hash: $6$a$1}"), true},
		"no shell":                          {usersConfig("{name: core, shell: /sbin/nologin, ssh_authorized_keys: [" + publicKey + "]}"), true},
		"a forced command":                  {usersConfig(`{name: core, ssh_authorized_keys: ['command="sync" ` + publicKey + "']}"), true},
		"sshd admits a guest":               {usersConfig(coreWithKey, guestWithKey) + withFile("/etc/ssh/sshd_config.d/a.conf", "AllowUsers guest"), true},
		"only SFTP":                         {usersConfig(coreWithKey) + withFile("/etc/ssh/sshd_config.d/a.conf", "ForceCommand internal-sftp"), true},
		"no sudo":                           {usersConfig(coreWithKey) + withFile("/etc/sudoers.d/a", "core ALL=(ALL) !ALL"), true},
		"nologin":                           {usersConfig(coreWithKey) + withFile("/etc/nologin", "closed"), true},
		"a closed firewall":                 {usersConfig(coreWithKey) + withFile("/etc/corebox/firewall.conf", "allow tcp 443"), true},
		"an open firewall":                  {usersConfig(coreWithKey) + withFile("/etc/corebox/firewall.conf", "allow tcp 22 from 10.0.0.0/8"), false},
		"a closed firewall, and a password": {usersConfig("{name: core, password_hash: $6$a$1, ssh_authorized_keys: ["+publicKey+"]}") + withFile(firewallFile, "allow tcp 443"), true},
		"sshd on loopback":                  {usersConfig(coreWithKey) + withFile("/etc/ssh/sshd_config.d/a.conf", "ListenAddress 127.0.0.1"), true},
		"sshd masked":                       {usersConfig(coreWithKey) + masked, true},
		"sshd disabled":                     {usersConfig(coreWithKey) + "systemd: {units: [{name: sshd.service, enabled: false}]}", true},
		"the console instead":               {usersConfig("{name: core, password_hash: $6$a$1}") + masked, false},
		"a guest with sudo":                 {usersConfig(guestWithKey) + withFile("/etc/sudoers.d/a", "guest ALL=(ALL) NOPASSWD: ALL"), false},
		"root":                              {usersConfig("{name: root, ssh_authorized_keys: [" + secondKey + "]}"), false},
		"a CA":                              {butane + withFile("/etc/ssh/user_ca.pub", secondKey), false},
		"a lockout that is meant":           {butane + withFile(allowLockoutFile, ""), false},
	} {
		t.Run(name, func(t *testing.T) {
			v := newVM(t, usersConfig(coreWithKey))
			if !c.refused {
				v.must(v.apply(c.config, 0))
				return
			}
			defer v.unchanged()()
			require.ErrorContains(t, v.apply(c.config, 0), lockedOut, &v.log)
		})
	}
}

func TestApplyLooksAtTheRunningNode(t *testing.T) {
	const (
		sshd    = "/etc/ssh/sshd_config.d/a.conf"
		netdev  = "/etc/systemd/network/wg0.netdev"
		session = "0: 0502000A:0016 070200C0:C001 01\n" // from 192.0.2.7
	)
	for _, c := range []struct {
		files []string
		want  string
	}{
		{[]string{firewallFile, "allow tcp 22 from 192.0.2.0/24"}, ""},
		{[]string{firewallFile, "allow tcp 22", sshd, "Port 2222"}, ""},
		{[]string{firewallFile, "allow tcp 22 from 198.51.100.0/24"}, "close SSH to 192.0.2.7"},
		{[]string{firewallFile, "allow tcp 22 on eth9"}, "names no interface"},
		{[]string{firewallFile, "allow tcp 22 on br0", netdev, "[NetDev]\nName=br0\nKind=bridge"}, "close SSH to 192.0.2.7"},
		{[]string{firewallFile, "allow tcp 22 on br0", netdev, "[NetDev]\nName=br0\nKind=bridge", "/etc/systemd/network/10-a.network", "[Match]\nName=eth0\n[Network]\nBridge=br0"}, ""},
		{[]string{sshd, "ListenAddress 10.0.2.6"}, "no ListenAddress is an address"},
	} {
		v := newVM(t, usersConfig(coreWithKey))
		v.running = func(root string) (lockout.Node, error) {
			n := lockout.Read(os.DirFS(root))
			n.Network = &hostnet.Network{Interfaces: []hostnet.Interface{{Name: "eth0", Addresses: []netip.Prefix{netip.MustParsePrefix("10.0.2.5/24")}}}}
			return n, nil
		}
		v.write("/proc/net/tcp", session)
		v.write("/run/corebox/sshd/logins/192.0.2.7:49153-10.0.2.5:22", "")
		err := v.apply(usersConfig(coreWithKey)+strings.TrimPrefix(withFiles(c.files...), butane), 0)
		if c.want == "" {
			require.NoError(t, err, c.files)
			continue
		}
		require.ErrorContains(t, err, c.want, c.files)
		v.expect(c.files[0], "absent")
	}
}

func TestApplyKnowsWhereSSHDHasListened(t *testing.T) {
	v := newVM(t, usersConfig(coreWithKey))
	v.write(firewallFile, "allow tcp 2200")
	v.write(lockout.RecordFile, `{"ports": [{"ports": [2200]}, {"ports": [22], "reached": [{}]}]}`)
	v.must(v.apply(usersConfig(coreWithKey)+withFile("/etc/ssh/sshd_config.d/a.conf", "Port 2222"), 0))
	require.NotContains(t, v.log.String(), "close SSH")
}

func TestAGroupKeepsAnAdministrator(t *testing.T) {
	v := newVM(t, usersConfig(coreWithKey, guestWithKey))
	d := GroupDocument{Group: "a", Digest: "1", Text: []byte(butane + withFile("/etc/ssh/sshd_config.d/a.conf", "AllowUsers guest"))}
	require.ErrorContains(t, v.TryGroups(t.Context(), Trial{ID: "1", Documents: []GroupDocument{d}, Timeout: time.Minute}), lockedOut)
	v.expect("/etc/ssh/sshd_config.d/a.conf", "absent")
}

func TestThePlatformKeepsAnAdministrator(t *testing.T) {
	v := newVM(t, usersConfig(coreWithKey))
	require.NoError(t, v.offer(usersConfig(guestWithKey)))
	require.Equal(t, publicKey+"\n", v.text(configKeys))
	require.ErrorContains(t, v.offer(usersConfig(guestWithKey, "{name: core, should_exist: false}")), lockedOut)
	v.expect("/etc/passwd", "core:", configKeys, publicKey, refusedCheck, "false")
	require.NoError(t, v.offer(usersConfig("{name: guest, groups: [wheel], ssh_authorized_keys: ["+secondKey+"]}")))
	require.Empty(t, v.text(configKeys))
}

func TestAnEditedSnippetLeavesThePlatformsLogins(t *testing.T) {
	snippet := func(keys string) string { return usersConfig("{name: core, ssh_authorized_keys: [" + keys + "]}") }
	v := newVM(t, string(config.WithVendorData([]byte(cloudInitTab("web", publicKey)), []byte(snippet(secondKey)))))
	v.must(v.apply(snippet(secondKey+", "+thirdKey), 0))
	v.expect(configKeys, publicKey, configKeys, thirdKey)
	v.must(v.apply(butane+withFile(hostnameFile, "own"), 0))
	v.expect(configKeys, "<"+publicKey+"\n>", hostnameFile, "<own>")
	v.must(v.apply(butane, 0))
	v.expect(configKeys, "<"+publicKey+"\n>", hostnameFile, "<web\n>")

	require.NoError(t, v.offer(cloudInitTab("renamed", thirdKey)))
	v.expect(configKeys, "<"+thirdKey+"\n>", hostnameFile, "<renamed\n>")
}

func TestAKeyEnteredAgainOpensALockedNode(t *testing.T) {
	v := newVM(t, cloudInitTab("web", publicKey))
	v.write(configKeys, "")
	require.NoError(t, v.offer(cloudInitTab("renamed", publicKey)))
	require.Empty(t, v.text(configKeys))
	require.NoError(t, v.offer(cloudInitTab("renamed")))
	require.NoError(t, v.offer(cloudInitTab("renamed", publicKey)))
	require.Equal(t, publicKey+"\n", v.text(configKeys))
}

func TestDetachedUserDataChangesNothing(t *testing.T) {
	v := newVM(t, usersConfig(coreWithKey)+withFile("/etc/app.conf", "one"))
	for _, inItsPlace := range []string{"", cloud, cloud + "{}", cloudInitTab("web", secondKey)} {
		require.NoError(t, v.offer(inItsPlace))
		v.expect("/etc/app.conf", "<one>", configKeys, publicKey)
	}
	v.expect("/var/home/core/.ssh/authorized_keys", secondKey)
	require.NoError(t, v.offer(usersConfig(coreWithKey)))
	v.expect("/etc/app.conf", "absent")
}

func TestShortcomings(t *testing.T) {
	keyless := Document{Text: []byte(cloud + "packages: [open-iscsi]")}
	require.Len(t, keyless.Shortcomings(false, nil), 2)
	require.Empty(t, keyless.Shortcomings(true, []string{"iscsi"}))
	require.Len(t, Document{Text: []byte(usersConfig(guestWithKey))}.Shortcomings(false, nil), 1)
	for _, text := range []string{usersConfig(coreWithKey), cloud + "users: [{name: ann, sudo: 'ALL=(ALL) NOPASSWD:ALL', ssh_authorized_keys: [" + publicKey + "]}]"} {
		require.Empty(t, Document{Text: []byte(text)}.Shortcomings(false, nil), text)
	}
}

func TestDetachingARefusedSnippetBringsNoKeyBack(t *testing.T) {
	tab := cloudInitTab("web", thirdKey)
	with := func(snippet string) string { return string(config.WithVendorData([]byte(tab), []byte(snippet))) }
	v := newVM(t, with(usersConfig(coreWithKey)))
	require.ErrorIs(t, v.offer(with(usersConfig("{name: core, ssh_authorized_keys: ["+secondKey+"]}")+"misspelt: 1")), ErrRefused)
	for range 2 {
		require.NoError(t, v.offer(tab))
		require.Equal(t, thirdKey+"\n"+secondKey+"\n", v.text(configKeys))
	}
}

func TestTheLastKeyStaysWithoutSudoToo(t *testing.T) {
	v := newVM(t, usersConfig(guestWithKey))
	require.NoError(t, v.offer(usersConfig("{name: guest}")))
	v.expect(keys+"guest", secondKey)
}

func TestAFirstBootWarnsOfALockout(t *testing.T) {
	for text, want := range map[string]string{
		usersConfig(guestWithKey): "no administrator can log in",
		usersConfig(coreWithKey) + "systemd: {units: [{name: sshd.service, mask: true}]}": "turned off",
		usersConfig(coreWithKey):                "absent",
		butane + withFile(allowLockoutFile, ""): "absent",
	} {
		newVM(t, text).expect(noticeFile, want, refusedCheck, "absent")
	}
	v := newVM(t, cloudInitTab("web"))
	v.expect(noticeFile, "Add a key at the platform")
	require.NoError(t, v.offer(cloudInitTab("web", publicKey)))
	v.expect(configKeys, publicKey)
}

func TestANewListOfKeysNamesThePlatformsKeyThatItRevokes(t *testing.T) {
	v := newVM(t, cloudInitTab("web", secondKey))
	v.must(v.apply(usersConfig(coreWithKey), 0))
	require.Contains(t, v.log.String(), "to keep it, list it too: "+secondKey)
	require.Equal(t, publicKey+"\n", v.text(configKeys))
}

const homeKeys = "/var/home/core/.ssh/authorized_keys"

func vmWithAKeyInItsMetadata(t *testing.T) *vm {
	v := newVM(t, butane)
	v.metadata = "public-keys: [" + secondKey + "]"
	require.NoError(t, v.offer(butane))
	return v
}

func TestNoMountHidesTheLastKey(t *testing.T) {
	const unit = `systemd: {units: [{name: var-home.mount, contents: "[Mount]\nWhat=/dev/vdb\nWhere=/var/home\n"}]}`
	v := vmWithAKeyInItsMetadata(t)
	for _, mount := range []string{unit, withFile("/etc/fstab", "/dev/vdb /home ext4 defaults 0 0")} {
		require.ErrorContains(t, v.apply(butane+mount, 0), "would hide "+homeKeys, &v.log)
	}
	v.must(v.apply(usersConfig(coreWithKey)+unit, 0))
}

func TestAWithdrawnKeyGoesWithTheNextKey(t *testing.T) {
	v := vmWithAKeyInItsMetadata(t)
	v.metadata = ""
	require.NoError(t, v.offer(butane))
	v.must(v.apply(usersConfig(guestWithKey), 0))
	v.expect(homeKeys, secondKey)
	v.must(v.apply(usersConfig(coreWithKey), 0))
	require.Empty(t, v.text(homeKeys))
}

func TestATypoInTheVendorDataDeletesNothing(t *testing.T) {
	native := usersConfig(coreWithKey) + withFile("/etc/app.conf", "one")
	files := cloud + "write_files: [{path: /etc/app.conf, content: one}]\n"
	with := func(key, snippet string) string {
		return string(config.WithVendorData([]byte(cloudInitTab("web", key)), []byte(snippet)))
	}
	for good, typos := range map[string][]string{
		native: {native + "systemd: [", strings.Replace(native, "variant", "varient", 1)},
		files:  {files + "runcmd: [", files[1:], strings.Replace(files, "write_files", "write_file", 1), strings.Replace(files, "path", "pth", 1)},
	} {
		v := newVM(t, with(secondKey, good))
		want := strings.Replace(v.text(configKeys), secondKey, thirdKey, 1)
		for _, typo := range typos {
			require.ErrorIs(t, v.offer(with(thirdKey, typo)), ErrRefused, typo)
			v.expect("/etc/app.conf", "<one>", refusedCheck, "false")
			require.ElementsMatch(t, strings.Fields(want), strings.Fields(v.text(configKeys)))
		}
		require.NoError(t, v.offer(with(thirdKey, strings.Replace(good, "app.conf", "new.conf", 1))))
		v.expect("/etc/app.conf", "absent", "/etc/new.conf", "<one>")
	}
}

func TestARefusedTabDoesNotAdoptTheSnippetsKey(t *testing.T) {
	tab := cloudInitTab("web", secondKey)
	v := newVM(t, string(config.WithVendorData([]byte(tab), []byte(usersConfig(coreWithKey)))))
	require.ErrorIs(t, v.offer(cloudInitTab("web", secondKey, thirdKey[:40])), ErrRefused)
	require.NoError(t, v.offer(tab))
	v.must(v.apply(butane, 0))
	require.Equal(t, secondKey+"\n", v.text(configKeys))
}

func TestAKeyForTheUserOfARefusedSnippetLeavesTheTabsKey(t *testing.T) {
	ops := func(key string) string {
		return usersConfig("{name: ops, groups: [wheel], ssh_authorized_keys: [" + key + "]}")
	}
	with := func(snippet string) string {
		return string(config.WithVendorData([]byte(cloudInitTab("web", publicKey)), []byte(snippet)))
	}
	v := newVM(t, with(ops(secondKey)))
	require.ErrorIs(t, v.offer(with(ops(thirdKey)+"misspelt: 1")), ErrRefused)
	v.must(v.apply(ops(thirdKey), 0))
	v.expect(configKeys, publicKey, keys+"ops", thirdKey)
}

func TestTheTabsKeysInAShownConfigStayThePlatforms(t *testing.T) {
	with := func(text string, keys ...string) string {
		return string(config.WithVendorData([]byte(cloudInitTab("web", keys...)), []byte(butane+withFile("/etc/app.conf", text))))
	}
	for _, text := range []string{"one", "edited"} {
		v := newVM(t, with("one", publicKey, secondKey))
		shown := with(text, publicKey, secondKey)
		v.must(v.apply(shown, 0))
		require.NoError(t, v.offer(with("one", publicKey)))
		require.Equal(t, publicKey+"\n", v.text(configKeys))
		v.must(v.apply(shown, 0))
		require.Equal(t, publicKey+"\n", v.text(configKeys))
	}
}
