//go:build full

package vm_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/model/token"
	"github.com/corebox-os/corebox/scripts/vm"
)

// TestClusterUnlocksANode changes the db of an encrypted member's firmware, as a firmware
// update does. The member boots locked, and its replica unlocks it once an operator has
// approved. Its rescue entry then admits the operator, and leaves STATE locked.
func TestClusterUnlocksANode(t *testing.T) {
	t.Parallel()
	inLab(t, func(l segment) {
		const unlocked = `^STATE is encrypted, and the TPM has unlocked it\n` + sealedSecret
		const isUnlocked = `on 3 'sudo nodectl state encryption | head -n 1; cat /etc/secret'`
		member := l.startEncryptedMember()
		member.expect(`rebooting to encrypt STATE`)
		member.up()
		l.await(`web +deposited`, "on 2 sudo nodectl unlock")
		l.await(unlocked, isUnlocked)

		expectAll(t, l.sh(`on 3 'cat >db.auth; `+enrollUnnoticed+`' <next/`+secureboot.TransitionFile), `^enrolled db`)
		l.sh("on 3 sync")
		member.PowerCut() // a shutdown would notice the change, and seal the key to it
		member.powerOn()
		member.expect(`STATE is encrypted and locked: the firmware's Secure Boot settings or keys have changed`)
		member.expect(`run 'sudo nodectl unlock web'; the fingerprint is`)
		l.await(`web +locked +the firmware's Secure Boot settings`, "on 2 sudo nodectl unlock")
		l.sh("on 2 sudo nodectl unlock web")
		member.expect(`the cluster has sealed the key of STATE again`)
		member.expect(`reboot: Restarting system`)
		member.up()
		l.await(unlocked, isUnlocked)
		l.await(`web +deposited`, "on 2 sudo nodectl unlock")
		l.await(`(?m)^web .* healthy`, "on 2 nodectl nodes")

		l.sh("on 3 sync")
		member.PowerCut()
		(&patient{node: member}).chooseInMenu()
		member.expect(`the rescue entry never unlocks it`)
		l.await(`^locked\n$`, "on 3 'test ! -e /etc/secret && test ! -e /dev/mapper/corebox-state && echo locked'")
	})
}

// startEncryptedMember starts a replica as host 2, and as host 3 a watcher with Secure Boot whose
// config asks for encryption. The keys of a rotation are in the directory next.
func (l segment) startEncryptedMember() *node {
	t := l.t
	ticket, err := token.Founding([]string{labAddress(2)}, 1, time.Now().Add(3*time.Hour))
	require.NoError(t, err)
	config := func(name, more string) map[string]string {
		return map[string]string{"corebox.config": fmt.Sprintf(`%s%s
passwd: {users: [{name: core, ssh_authorized_keys: [%q]}]}
storage:
  files:
    - {path: /etc/hostname, contents: {inline: %s}}
    - {path: /etc/secret, mode: 0644, contents: {inline: %s}}
    - {path: /etc/corebox/cluster.conf, mode: 0600, contents: {inline: TOKEN=%s}}
`, butaneHeader, more, strings.TrimSpace(l.sh("cat key.pub")), name, sealedSecret, ticket)}
	}
	start(t, l.plug(2, "", vm.Config{Secrets: config("store", "")}))

	image, err := vm.SignImage(t.Context(), filepath.Join(build, "corebox.raw"), l.dir, "systemd.show_status=yes")
	require.NoError(t, err)
	keys, err := secureboot.Open(filepath.Join(l.dir, "keys"), secureboot.Access{})
	require.NoError(t, err)
	_, err = keys.Rotate(filepath.Join(l.dir, "next"), secureboot.KeyOptions{})
	require.NoError(t, err)
	encrypted := config("web", "boot_device: {luks: {tpm2: true}}")
	return start(t, l.plug(3, "", vm.Config{Image: image, SecureBoot: true, TPM: true, DiskSize: "5G", Secrets: encrypted}))
}
