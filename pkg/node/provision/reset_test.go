package provision

import (
	"crypto/ed25519"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/login/sshconfig/revocation"
	"github.com/corebox-os/corebox/pkg/node/source"
)

const coresOwnKeys = "/var/home/core/.ssh/authorized_keys"

// keyNamed returns the same line for the same name, which is its comment.
func keyNamed(name string) string {
	seed := make([]byte, ed25519.SeedSize)
	copy(seed, name)
	key, _ := ssh.NewPublicKey(ed25519.NewKeyFromSeed(seed).Public()) // the type is supported
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key))) + " " + name
}

// afterReset returns the node as the next boot finds it, with the same config source.
func (n *testNode) afterReset() *testNode {
	n.t.Helper()
	n.must(n.Reset(false))
	requested, err := n.state().Reset()
	require.NoError(n.t, err)
	require.True(n.t, requested)
	next := newNode(n.t)
	next.drive = n.drive
	if note, err := os.ReadFile(n.path(keyNoteFile)); err == nil {
		next.write(keyNoteFile, string(note))
	}
	return next
}

func (n *testNode) firstBoot(config string) {
	n.t.Helper()
	n.must(n.boot(config))
	n.must(n.Complete())
}

// admits takes USER:COMMENT of all keys.
func (n *testNode) admits(want ...string) {
	n.t.Helper()
	var got []string
	for _, g := range n.presentGrants() {
		got = append(got, g.User+":"+strings.Fields(g.Line)[2])
	}
	require.ElementsMatch(n.t, want, got, n.log.String())
}

func installedWith(t *testing.T, names ...string) *testNode {
	n := newNode(t)
	n.drive.Files = []source.File{{Path: "/etc/note", Text: "of nodectl install"}}
	for _, name := range names {
		n.drive.Keys = append(n.drive.Keys, keyNamed(name))
	}
	n.firstBoot("")
	return n
}

func TestAResetBringsBackNoRemovedKey(t *testing.T) {
	for _, isOfEarlierRelease := range []bool{false, true} {
		n := installedWith(t, "lost", "bob")
		if isOfEarlierRelease {
			n.must(os.Remove(n.path(givenKeysFile)))
		}
		n.write(coresOwnKeys, keyNamed("bob")+"\n"+keyNamed("new")+"\n")
		for range 2 {
			n = n.afterReset()
			n.firstBoot("")
			n.admits("core:bob", "core:new")
			require.False(t, n.exists(keyNoteFile))
		}
	}
}

func TestAResetBringsBackNoRevokedKey(t *testing.T) {
	n := newNode(t)
	config := butane + users(userWithKeys("core", "", "bob"))
	n.firstBoot(config)
	n.must(n.setGroups("team", users(userWithKeys("core", "", "alice", "bob"))))
	_, bob := keyOfPerson("bob")
	held, err := n.Revoke([]revocation.Record{{Key: bob, IsRevoked: true}})
	n.must(err)
	require.Empty(t, held)
	for range 2 {
		n = n.afterReset()
		n.firstBoot(config)
		n.admits("core:alice")
	}
}

func TestAResetPromotesNoKey(t *testing.T) {
	n := installedWith(t, "ann", "bob", "ci")
	limited := `command="backup" ` + keyNamed("ci")
	n.write(coresOwnKeys, keyNamed("ann")+"\n"+limited+"\n")
	n.write(keys+"guest", keyNamed("bob")+"\n")
	for range 2 {
		n = n.afterReset()
		n.firstBoot("")
		text, err := os.ReadFile(n.path(coresOwnKeys))
		n.must(err)
		require.Equal(t, keyNamed("ann")+"\n"+limited+"\n", string(text))
	}
}

func TestAForcedResetNeedsNoRecordOfKeys(t *testing.T) {
	n := installedWith(t, "ann")
	n.write(givenKeysFile, "{")
	require.ErrorContains(t, n.Reset(false), "without --force")
	require.NotContains(t, n.commands.String(), "reboot.target")
	n.must(n.Reset(true))
	require.Contains(t, n.commands.String(), "reboot.target")
	require.Contains(t, n.log.String(), "may come back")
}

func TestAResetErasesAddedKeysIfNoneWasRemoved(t *testing.T) {
	n := installedWith(t, "ann")
	n.write(coresOwnKeys, keyNamed("ann")+"\n"+keyNamed("guest")+"\n")
	n = n.afterReset()
	n.firstBoot("")
	n.admits("core:ann")
}

func TestAResetIsTheWayBackIntoANodeWithoutKeys(t *testing.T) {
	n := installedWith(t, "ann")
	n.must(os.Remove(n.path(coresOwnKeys)))
	n = n.afterReset()
	n.firstBoot("")
	n.admits("core:ann")
}

func TestAResetKeepsOutWhomAConfigHasRemoved(t *testing.T) {
	admins := func(names ...string) string {
		text := butane + "passwd:\n  users:\n"
		for _, name := range names {
			text += "  - {name: " + name + ", groups: [wheel], ssh_authorized_keys: [" + keyNamed(name) + "]}\n"
		}
		return text
	}
	for name, test := range map[string]struct {
		source string
		want   []string
	}{
		"the source is unchanged":       {admins("alice"), []string{"core:bob"}},
		"the source has a new admin":    {admins("alice", "carol"), []string{"carol:carol"}},
		"the source is for a new owner": {admins("carol"), []string{"carol:carol"}},
		"the source is refused":         {admins("alice") + "storage: {files: [{path: /usr/a}]}", []string{"core:bob"}},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.firstBoot(admins("alice"))
			n.must(n.apply(admins("bob"), 0))
			n = n.afterReset()
			for range 2 { // the power fails before the first boot is complete
				require.Equal(t, strings.Contains(test.source, "/usr"), n.boot(test.source) != nil)
				n.admits(test.want...)
			}
		})
	}
}

func TestAnEncryptedNodeNamesTheKeysThatWouldReturn(t *testing.T) {
	n, _ := withNewVolume(t)
	n.drive.Keys = []string{keyNamed("lost")}
	n.firstBoot(butane + byTPM + withAdmin)
	require.True(t, n.exists(handover.PartitionLink))
	harms := func() []string {
		all, err := n.CheckReset(t.Context())
		require.NoError(t, err)
		return all
	}
	require.Empty(t, harms())
	n.write(coresOwnKeys, "")
	require.Len(t, harms(), 1)
	require.Contains(t, harms()[0], keyNamed("lost"))
	n.drive.Keys = nil
	require.Empty(t, harms())
}

func TestWhichDisksAResetWouldLose(t *testing.T) {
	for storage, want := range map[string]string{
		"filesystems: [{device: /dev/sdb, format: xfs}]":                         "",
		"filesystems: [{device: /dev/sdb, format: swap, wipe_filesystem: true}]": "",
		"filesystems: [{device: /dev/sdb, format: xfs, wipe_filesystem: true}]":  "wipe_filesystem erases /dev/sdb",
		"disks: [{device: /dev/sdb, wipe_table: false}]":                         "",
		"disks: [{device: /dev/sdb, wipe_table: true}]":                          "wipe_table erases /dev/sdb",
		"luks: [{name: data, device: /dev/sdb}]":                                 keysDir + "/data",
		"luks: [{name: data, device: /dev/sdb, key_file: {inline: a}}]":          "",
		"luks: [{name: data, device: /dev/sdb, key_file: {source: ''}}]":         keysDir + "/data",
		"luks: [{name: data, device: /dev/sdb, wipe_volume: true}]":              "wipe_volume erases",
	} {
		n := newNode(t)
		c := loadOffline([]byte(butane + "storage: {" + storage + "}"))
		require.True(t, usesDisks(c), storage)
		record, err := json.Marshal(applied{Storage: storageOf(c)})
		require.NoError(t, err)
		n.write(appliedFile, string(record))
		harms, err := n.CheckReset(t.Context())
		require.NoError(t, err)
		require.Equal(t, want != "", len(harms) > 0, storage)
		require.Equal(t, want != "", slices.ContainsFunc(harms, func(harm string) bool { return strings.Contains(harm, want) }), storage)
	}
}

func TestALockedNodeChecksItsReset(t *testing.T) {
	const header = handover.AccessDir + "/" + handover.AccessEtc
	n, f := withTPM(t, handover.PartitionLink, handover.LockedFile, stateLost)
	harms := func() string {
		all, err := n.CheckReset(t.Context())
		require.NoError(t, err)
		return strings.Join(all, "\n")
	}
	n.must(n.boot(butane + "boot_device: {luks: {tpm2: true, discard: true}}\n" + withAdmin))
	require.Empty(t, harms(), "without keys in the header, the reset is the way back in")
	n.write(header+"/ssh/authorized_keys.d/core", publicKey+" renamed\n")
	require.Empty(t, harms())
	f.expect(t, "")

	n.write(header+"/ssh/authorized_keys.d/core", keyNamed("later")+"\n")
	n.write(header+"/systemd/network/2.network", "[Match]\nName=eth2\n")
	require.Contains(t, harms(), publicKey, "a source that the node cannot change")

	n.replaceSeed = func(config []byte) error {
		n.drive.Config = config
		return nil
	}
	require.Empty(t, harms(), "the installer's seed")
	seed := loadOffline(n.drive.Config)
	require.Equal(t, keyNamed("later")+"\n", adminKeys(seed))
	require.True(t, seed.Encryption.Discard)
	require.Equal(t, "/etc/systemd/network/2.network", seed.Storage.Files[0].Path)

	n.drive.Config = []byte(butane + "storage: {disks: [{device: /dev/sdb, wipe_table: true}]}")
	require.Contains(t, harms(), "wipe_table erases /dev/sdb")
}
