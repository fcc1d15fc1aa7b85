package provision

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/mirror"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/node/internal/network"
	"github.com/corebox-os/corebox/pkg/node/source"
)

const (
	uuidFile   = "/sys/class/dmi/id/product_uuid"
	someUUID   = "12345678-9abc-def0-1234-56789abcdef0"
	otherUUID  = "aaaaaaaa-9abc-def0-1234-56789abcdef0"
	machineID  = "/var/lib/corebox/machine-id"
	secondKey  = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDrQUUe8tpojXOKy7S9TEfte+bxkcgo3hD+iWkNA57Ea"
	configKeys = "/etc/ssh/authorized_keys.d/core"
)

// A vm has a config drive whose instance ID changes with every call of offer.
type vm struct {
	*testNode
	offers, identities int
	metadata, network  string
}

func newVM(t *testing.T, userData string) *vm {
	v := &vm{testNode: newNode(t)}
	v.write(stateDevice, "")
	v.write(uuidFile, someUUID)
	v.enableSSH()
	require.NoError(t, v.offer(userData))
	return v
}

func (v *vm) offer(userData string) error {
	v.offers++
	files := fstest.MapFS{
		"meta-data": {Data: fmt.Appendf(nil, "instance-id: a%039d\n%s", v.offers, v.metadata)},
		"user-data": {Data: []byte(userData)}, "network-config": {Data: []byte(v.network)},
	}
	v.Host.Drives = func() (source.Data, error) { return source.NoCloud(files) }
	return v.start()
}

// start does what init and the units do, also through a reboot.
func (v *vm) start() error {
	v.commands.Reset()
	_, err := v.state().RenewIdentity(func() {})
	require.NoError(v.t, err)
	if !v.exists(machineID) {
		v.identities++
		require.NoError(v.t, v.state().Begin())
		v.write(machineID, "id")
	}
	require.NoError(v.t, v.Boot(v.t.Context()), &v.log)
	require.NoError(v.t, v.Complete())
	err = v.CheckInstance(v.t.Context())
	if strings.Contains(v.commands.String(), "reboot.target") {
		return v.start()
	}
	return err
}

func (v *vm) text(name string) string {
	text, _ := os.ReadFile(v.path(name)) // "" if there is none
	return string(text)
}

func TestWhatMakesACopy(t *testing.T) {
	const swapped = "78563412-bc9a-f0de-1234-56789abcdef0"
	type hardware struct {
		uuid string
		mac  byte
	}
	for name, c := range map[string]struct {
		before, after hardware
		hostname      string
		isCopy        bool
	}{
		"the same UUID":                {hardware{someUUID, 1}, hardware{someUUID, 1}, "renamed", false},
		"and another card":             {hardware{someUUID, 1}, hardware{someUUID, 2}, "web", false},
		"and another card and name":    {hardware{someUUID, 1}, hardware{someUUID, 2}, "renamed", true},
		"its other byte order":         {hardware{someUUID, 1}, hardware{swapped, 1}, "web", false},
		"another UUID":                 {hardware{someUUID, 1}, hardware{otherUUID, 1}, "web", true},
		"no UUID, the same card":       {hardware{"", 1}, hardware{"", 1}, "renamed", false},
		"a blank UUID, another card":   {hardware{"00000000-0000-0000-0000-000000000000", 1}, hardware{"00000000-0000-0000-0000-000000000000", 2}, "web", true},
		"nothing but the instance ID":  {hardware{}, hardware{}, "web", false},
		"nothing but that, and a name": {hardware{}, hardware{}, "renamed", true},
	} {
		t.Run(name, func(t *testing.T) {
			v := &vm{testNode: newNode(t)}
			v.write(stateDevice, "")
			plug := func(h hardware) {
				v.write(uuidFile, h.uuid)
				v.listCards = func() (cards network.Cards, _ error) {
					if h.mac != 0 {
						cards = append(cards, network.Card{Name: "ens1", MAC: net.HardwareAddr{2, 0, 0, 0, 0, h.mac}})
					}
					return cards, nil
				}
			}
			plug(c.before)
			require.NoError(t, v.offer(cloud+"hostname: web"))
			plug(c.after)
			require.NoError(t, v.offer(cloud+"hostname: "+c.hostname))
			require.Equal(t, c.isCopy, v.identities == 2, &v.log)
			require.Equal(t, c.hostname+"\n", v.text(hostnameFile))
			require.False(t, v.state().Pending())
		})
	}
}

func TestACopyThatFirstBootsWithTheOriginalsDrive(t *testing.T) {
	v := newVM(t, cloud+"hostname: web")
	v.write(uuidFile, otherUUID)
	require.NoError(t, v.start())
	require.Equal(t, 1, v.identities)
	require.NoError(t, v.offer(cloud+"hostname: web"))
	require.Equal(t, 2, v.identities)
}

func TestNodesThatCannotBeCopied(t *testing.T) {
	for obstacle, follows := range map[string]bool{memberFile: true, mirror.Dir + "/note": true, handover.PartitionLink: false} {
		v := newVM(t, cloud+"ssh_authorized_keys: ["+publicKey+"]")
		v.write(obstacle, "")
		require.NoError(t, v.offer(cloud+"ssh_authorized_keys: ["+secondKey+"]"))
		keys := publicKey + "\n"
		if follows {
			keys = secondKey + "\n"
		}
		require.Equal(t, keys, v.text(configKeys), obstacle)

		v.write(uuidFile, otherUUID)
		require.NoError(t, v.offer(cloud+"ssh_authorized_keys: ["+publicKey+", "+secondKey+"]"))
		require.Equal(t, keys, v.text(configKeys), obstacle)
		require.Equal(t, 1, v.identities, obstacle)
	}
}

func TestFilesFollowANewAddress(t *testing.T) {
	const config = cloud + "write_files: [{path: /etc/address, content: $private_ipv4}]"
	v := &vm{testNode: newNode(t)}
	v.write(stateDevice, "")
	for _, address := range []string{"10.0.0.1", "10.0.0.2"} {
		v.network = "version: 2\nethernets: {eth0: {addresses: [" + address + "/24]}}"
		require.NoError(t, v.offer(config))
		require.Equal(t, address, v.text("/etc/address"))
	}
}

func TestAKeyThatWasNeverAddedIsNotRevoked(t *testing.T) {
	const home = "/var/home/core/.ssh/authorized_keys"
	v := newVM(t, cloud+"ssh_authorized_keys: ["+publicKey+"]")
	offerKeys := func(keys string) {
		v.metadata = "public-keys: [" + keys + "]"
		require.NoError(t, v.offer(""))
	}
	require.NoError(t, os.Remove(v.path(offerFile)))
	for _, keys := range []string{secondKey, secondKey + " renamed", ""} {
		offerKeys(keys)
		require.Empty(t, v.text(home))
	}
	require.NoError(t, os.Remove(v.path("/var/home/core")))
	offerKeys(secondKey)
	require.NoError(t, os.Mkdir(v.path("/var/home/core"), 0o700))
	offerKeys(secondKey)
	require.Equal(t, secondKey+"\n", v.text(home))

	v.write(home, "no-pty "+secondKey+" edited\n")
	offerKeys("")
	require.Empty(t, v.text(home))
}

func TestTheLastKeyStaysInAllItsForms(t *testing.T) {
	v := newVM(t, cloud+"ssh_authorized_keys: ["+publicKey+"]")
	both := publicKey + "\nno-pty " + publicKey + "\n"
	v.write(configKeys, both)
	require.NoError(t, v.offer(cloud+"hostname: web"))
	require.Equal(t, both, v.text(configKeys))
}

func TestARefusedConfigStillChangesTheKeys(t *testing.T) {
	v := newVM(t, cloud+"ssh_authorized_keys: ["+publicKey+"]")
	require.ErrorIs(t, v.offer(cloud+"packages: [nginx]\nssh_authorized_keys: [malformed]"), ErrRefused)
	require.Equal(t, publicKey+"\n", v.text(configKeys))
	require.ErrorIs(t, v.offer(cloud+"packages: [nginx]\nssh_authorized_keys: ["+secondKey+"]"), ErrRefused)
	require.Equal(t, secondKey+"\n", v.text(configKeys))
	require.NoError(t, v.offer(cloud+"ssh_authorized_keys: ["+publicKey+"]"))
	require.Equal(t, publicKey+"\n", v.text(configKeys))
}

func TestTheLastLoginStaysUntilThereIsAnother(t *testing.T) {
	v := newVM(t, cloud+"password: $6$a$1")
	require.NoError(t, v.offer(cloud+"hostname: web"))
	require.Contains(t, v.text(shadowFile), "core:$6$a$1:")
	require.NoError(t, v.offer(cloud+"ssh_authorized_keys: ["+publicKey+"]"))
	require.Contains(t, v.text(shadowFile), "core:!:")
}

func TestAWithdrawnPasswordIsLocked(t *testing.T) {
	users := func(text string) string { return butane + "passwd: {users: [" + text + "]}" }
	v := newVM(t, users("{name: ann, password_hash: $6$a$1}, {name: bob, password_hash: $6$b$1}, {name: eve, password_hash: $6$e$1}"))
	v.write(shadowFile, strings.Replace(v.text(shadowFile), "$6$e$1", "$6$own$1", 1))
	require.NoError(t, v.offer(users("{name: ann}, {name: eve}")))
	require.Regexp(t, `ann:!:.*\nbob:!:.*\neve:\$6\$own`, v.text(shadowFile))
	require.NoError(t, v.offer(users("{name: ann, password_hash: $6$a$2}")))
	require.Contains(t, v.text(shadowFile), "ann:$6$a$2:")
}

func TestWhatATemplatesCopyInherits(t *testing.T) {
	v := newVM(t, butane+"passwd: {users: [{name: ann, password_hash: $6$a$1}, {name: eve, password_hash: $6$e$1}]}\n"+
		"storage: {files: [{path: /var/srv/db, contents: {inline: seed}}, {path: /var/srv/same, contents: {inline: seed}}]}")
	v.write(shadowFile, strings.Replace(v.text(shadowFile), "$6$e$1", "$6$own$1", 1))
	v.write("/var/srv/db", "data")
	v.write("/var/root/.ssh/authorized_keys", secondKey)
	require.NoError(t, v.MakeTemplate())
	require.Regexp(t, `inherits the password of eve\n.*inherits the SSH keys in /var/root/`, v.log.String())
	require.NotContains(t, v.log.String(), "password of ann")
	require.NoError(t, v.offer(cloud+"ssh_authorized_keys: ["+publicKey+"]"))
	v.expect("/var/srv/db", "<data>", "/var/srv/same", "absent", shadowFile, "ann:!:")
	require.Contains(t, v.log.String(), "undoing /var/srv/same")
}

func TestCloudInitsSettingsForANewInstance(t *testing.T) {
	v := newVM(t, cloud+"hostname: web\nmanual_cache_clean: true")
	require.NoError(t, v.apply(butane, 0))
	v.write(uuidFile, otherUUID)
	require.NoError(t, v.offer(cloud+"hostname: other"))
	require.Equal(t, 1, v.identities)
	require.Equal(t, "corebox\n", v.text(hostnameFile))
	require.NoError(t, v.MakeTemplate())
	require.False(t, v.exists(manualCleanFile))

	v = newVM(t, cloud+"hostname: web")
	v.write(cloudDisabledFile, "")
	require.NoError(t, v.offer(cloud+"hostname: other"))
	require.Equal(t, "web\n", v.text(hostnameFile))

	v = newVM(t, cloud+"hostname: web")
	v.metadata = "local-hostname: other"
	require.NoError(t, v.offer(cloud+"hostname: other\npreserve_hostname: true\nssh_deletekeys: false"))
	require.Equal(t, "web\n", v.text(hostnameFile))
	require.Contains(t, v.log.String(), "ssh_deletekeys: has no effect")
}

func TestAccountsFollowOnlyWhatThePlatformChanges(t *testing.T) {
	users := func(text string) string { return butane + "passwd: {users: [" + text + "]}" }
	v := newVM(t, users("{name: ann, gecos: one, groups: [wheel, docker], password_hash: '!a'}, {name: bob, gecos: one}, {name: eve, gecos: one}"))
	require.NoError(t, EditAccounts(v.Root, nil, func(a *Accounts) error {
		a.Passwd.Delete("eve")
		a.Passwd.Find("bob")[4] = "edited"
		a.Shadow.Find("ann")[1] = "!edited"
		a.Group.Find("wheel")[3] = "core"
		return nil
	}))
	require.NoError(t, v.offer(users("{name: ann, gecos: two, groups: [wheel, users], password_hash: '!a'}, {name: bob, gecos: two}, {name: eve, gecos: two}, {name: joe}")))
	require.Regexp(t, `ann:.*:two:.*\nbob:.*:edited:.*\njoe:`, v.text("/etc/passwd"))
	require.NotContains(t, v.text("/etc/passwd"), "eve")
	require.Contains(t, v.text("/etc/shadow"), "ann:!edited:")
	require.Regexp(t, `(?m)^users:.*ann$`, v.text("/etc/group"))
	require.NotRegexp(t, `(?m)^(wheel|docker):.*ann`, v.text("/etc/group"))
	require.DirExists(t, v.path("/var/home/joe"))
	require.Contains(t, v.log.String(), "changed gecos of user bob, but the node keeps its own")
}

func TestWhatTheOwnerHasTurnedOffStaysOff(t *testing.T) {
	const link, sudoers = "/etc/systemd/system/multi-user.target.wants/a.service", "/etc/sudoers.d/90-ann"
	config := func(word string) string {
		return cloud + "users: [{name: ann, sudo: 'ALL=(ALL) NOPASSWD: /usr/bin/" + word + "'}]\nwrite_files: [{path: /etc/app/deep/same, content: x}]\n" +
			`coreos: {units: [{name: a.service, enable: true, content: "[Service]\nExecStart=/usr/bin/` + word + `\n[Install]\nWantedBy=multi-user.target"}]}`
	}
	v := newVM(t, config("sync"))
	require.True(t, v.exists(link))
	for _, name := range []string{link, sudoers, "/etc/app"} {
		require.NoError(t, os.RemoveAll(v.path(name)))
	}
	require.NoError(t, v.offer(config("env")))
	v.expect(link, "absent", sudoers, "absent", "/etc/app", "absent", "/etc/systemd/system/a.service", "/usr/bin/env")
	shown, err := v.Document()
	require.NoError(t, err)
	require.Equal(t, config("env"), string(shown))
}

func TestARevokedKeyComesBackInNoForm(t *testing.T) {
	v := newVM(t, cloud+"ssh_authorized_keys: ["+publicKey+", "+secondKey+"]")
	v.write(configKeys, secondKey+"\n")
	require.NoError(t, v.offer(cloud+"ssh_authorized_keys: ["+secondKey+"]"))
	v.metadata = "public-keys: [" + publicKey + "]"
	require.NoError(t, v.offer(cloud+"ssh_authorized_keys: ["+publicKey+" renamed, "+secondKey+"]\n"+
		"write_files: [{path: /home/core/.ssh/authorized_keys, content: "+publicKey+"}]"))
	v.expect(configKeys, "<"+secondKey+"\n>", "/var/home/core/.ssh/authorized_keys", "absent")
}

func TestARefusedChangeIsReportedAndTriedAgain(t *testing.T) {
	v := newVM(t, cloud+"hostname: web")
	v.metadata = "public-keys: [" + publicKey + "]"
	require.ErrorIs(t, v.offer(cloud+"hostname: other\nmisspelt: 1"), ErrRefused)
	v.expect(hostnameFile, "<web\n>", "/var/home/core/.ssh/authorized_keys", publicKey, noticeFile, "misspelt", refusedCheck, "false")
	require.ErrorIs(t, v.start(), ErrRefused)
	require.NoError(t, v.offer(cloud+"hostname: other"))
	v.expect(hostnameFile, "<other\n>")
}

func TestOnlyForeignContentIsCopied(t *testing.T) {
	const name = "/etc/app.conf"
	config := func(text string) string {
		return butane + "storage: {files: [{path: " + name + ", overwrite: true, contents: {inline: " + text + "}}]}"
	}
	copies := func(v *vm) []string {
		found, err := filepath.Glob(v.path(replacedDir + "/*" + name))
		require.NoError(t, err)
		return found
	}
	v := newVM(t, config("one"))
	require.NoError(t, v.apply(config("two"), 0))
	require.Empty(t, copies(v))
	v.write(name, "edited")
	require.NoError(t, v.apply(butane, 0))
	require.Len(t, copies(v), 1)
	kept := strings.TrimPrefix(copies(v)[0], v.Root)
	v.expect(kept, "file 0600 0:0 <edited>")
	require.Contains(t, v.log.String(), kept)

	v.write(name, "edited")
	require.NoError(t, os.RemoveAll(v.path(replacedDir)))
	v.write(replacedDir, "")
	require.ErrorContains(t, v.apply(config("three"), 0), "cannot keep a copy")
	require.Equal(t, "edited", v.text(name))
}
