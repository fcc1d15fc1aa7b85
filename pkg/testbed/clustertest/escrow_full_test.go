//go:build full

package clustertest_test

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/escrow"
	"github.com/corebox-os/corebox/pkg/disk/sealed"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
	"github.com/corebox-os/corebox/pkg/testbed/tpmtest"
)

// TestClusterUnlocksAMember has a real volume, TPM, noded and nodectl. The test plays init.
func TestClusterUnlocksAMember(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 2, "--replicas", "1")
	replica, member := c.Nodes[0], c.Nodes[1]
	host, signer := tpmtest.New(t), tpmtest.NewSigner(t)
	disk, err := os.Create(filepath.Join(t.TempDir(), "state"))
	require.NoError(t, err)
	const size = 32 << 20
	require.NoError(t, disk.Truncate(size))
	require.NoError(t, handover.Request(disk, false))
	contact, err := escrow.Contact(member.Root)
	require.NoError(t, err)

	var volume *sealed.Volume
	var state tpm.Policy
	// boot returns why the member stays locked. Otherwise it starts its daemons.
	boot := func(firmware string) error {
		member.PowerOff()
		b := host.Boot(tpmtest.Start{Firmware: firmware, SecureBoot: true, Signer: signer})
		var locked error
		volume, _, _, locked = sealed.Start(sealed.Partition{Disk: disk, Size: size}, host.TPM, b)
		host.Latch()
		state, err = host.TPM.Policy(b)
		require.NoError(t, err)
		if locked != nil {
			return locked
		}
		require.NoError(t, volume.Use())
		require.NoError(t, volume.Settle(state, nil, 0))
		deposit, err := volume.Deposit(state)
		require.NoError(t, err)
		text, err := json.Marshal(deposit)
		require.NoError(t, err)
		member.PowerOn() // which empties /run
		member.StopUnit("noded", syscall.SIGTERM)
		member.WriteFile(handover.UnlockedFile, "")
		member.WriteFile(handover.DepositFile, string(text))
		member.StartUnit("noded")
		return nil
	}
	// appeal starts what a locked node runs, and returns a function that waits for the seal.
	appeal := func(log string) func() (granted tpm.Sealed) {
		request, err := json.Marshal(lockedNode{contact, volume.Ticket(), state})
		require.NoError(t, err)
		var output bytes.Buffer
		cmd := member.Command("appeal", string(request), log)
		cmd.Stdout = &output
		require.NoError(t, member.Start(cmd))
		return func() (granted tpm.Sealed) {
			require.NoError(t, cmd.Wait())
			require.NoError(t, json.Unmarshal(output.Bytes(), &granted))
			return granted
		}
	}

	require.NoError(t, boot("1"))
	await(t, replica, "n2 deposited", "nodectl", "unlock")
	deposit, err := volume.Deposit(state)
	require.NoError(t, err)
	refused(t, replica, "has not asked", "nodectl", "unlock", "n2")
	refused(t, replica, "has not deposited", "nodectl", "unlock", "n1")
	refused(t, member, "needs the role operator", "nodectl", "unlock", "n2")
	refused(t, member, "permission denied", "kvctl", "get", layout.Escrow+"n2")
	refused(t, replica, "permission denied", anonymous("get", layout.Escrow+"n2")...)

	if boot("2") == nil {
		t.Fatal("a firmware update did not lock the node")
	}
	wait := appeal("first")
	await(t, member, "nodectl unlock n2'; the fingerprint is "+state.Fingerprint(), "cat", "first")
	await(t, replica, "n2 locked the firmware's Secure Boot settings or keys have changed", "nodectl", "unlock")
	refused(t, replica, "another fingerprint", "nodectl", "unlock", "n2", "--fingerprint", "00")
	replica.MustRun("nodectl", "unlock", "n2")
	granted := wait()
	if _, err := host.TPM.Unseal(granted, signer.Sign("")); err == nil {
		t.Error("root on the locked node can read the key")
	}
	require.NoError(t, volume.Offer(granted))
	require.NoError(t, boot("2"))
	await(t, replica, "n2 deposited", "nodectl", "unlock")
	if log := []byte(replica.Log("noded")); bytes.Contains(log, deposit.Key) || bytes.Contains(log, base64.StdEncoding.AppendEncode(nil, deposit.Key)) {
		t.Error("the key is in the log")
	}

	if boot("1") == nil {
		t.Fatal("the old firmware still unlocks")
	}
	replica.MustRun("nodectl", "remove", "n2")
	appeal("second")
	await(t, member, "the cluster has no key for this disk", "cat", "second")
	refused(t, replica, "never unlocks a removed node", "nodectl", "unlock", "n2")
	if left := replica.MustRun("kvctl", "get", "--prefix", layout.Escrow); left != "" {
		t.Errorf("the store keeps the key of a removed node: %.100s", left)
	}
}
