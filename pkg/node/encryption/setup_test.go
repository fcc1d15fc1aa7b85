package encryption

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/luks"
	"github.com/corebox-os/corebox/pkg/disk/sealed"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
	"github.com/corebox-os/corebox/pkg/testbed/tpmtest"
)

func (n *node) contents() handover.Contents {
	c, err := handover.Examine(n.partition)
	require.NoError(n.t, err)
	return c
}

func (n *node) isZero(offset int64) bool {
	block := make([]byte, 4096)
	_, err := n.partition.ReadAt(block, offset)
	require.NoError(n.t, err)
	return bytes.Count(block, []byte{0}) == len(block)
}

func TestRequestThatCannotWorkChangesNothing(t *testing.T) {
	n := newPlainNode(t, tpmtest.Start{})
	require.NoError(t, n.partition.Truncate(partitionSize-512))
	refused(t, Host{}.Request(false), "and needs")
	require.NoError(t, n.partition.Truncate(partitionSize))
	openTPM = func() (tpm.TPM, error) { return tpm.TPM{}, tpm.ErrNone }
	refused(t, Host{}.Request(false), tpm.ErrNone.Error())
	refused(t, Host{}.Use(), "STATE is not encrypted")
	if s := n.status(); !n.isZero(0) || s.Encrypted {
		t.Errorf("the partition has %+v, and the status is %+v", n.contents(), s)
	}
}

func TestOnlyInitStartsTheVolume(t *testing.T) {
	n := newPlainNode(t, tpmtest.Start{})
	require.NoError(t, Host{}.Request(false))
	n.parent = 2
	_, err := Start("/", partitionPath)
	refused(t, err, "only init")
	n.parent = 1
	n.Remove("/init")
	_, err = Start("/", partitionPath)
	refused(t, err, "only init")
	if c := n.contents(); c != (handover.Contents{Requested: true}) {
		t.Errorf("the partition has %+v", c)
	}
}

func TestVolumeIsMadeAgainUntilSomebodyCanLogIn(t *testing.T) {
	const plainData = partitionSize - 4096
	n := newPlainNode(t, tpmtest.Start{})
	_, err := n.partition.WriteAt([]byte("the journal"), plainData)
	require.NoError(t, err)
	require.NoError(t, Host{}.Request(true))
	for _, keys := range []string{"", "a key\n"} {
		n.powerOn()
		isNew, err := n.runInit()
		require.NoError(t, err)
		link, _ := os.Readlink(handover.Device)
		if !isNew || !n.isZero(plainData) || link != "../dm-1" || n.mapping.Device != partitionPath {
			t.Fatalf("new: %t; erased: %t; %q decrypts %q", isNew, n.isZero(plainData), link, n.mapping.Device)
		}
		require.NoError(t, Host{}.Sync(Access{Keys: keys}))
	}
	require.NoError(t, n.reboot())
	if s := n.status(); !s.Encrypted || !s.Discard || s.Locked != "" || s.SecureBoot || s.PolicyKeys != nil || s.Fingerprint == "" {
		t.Errorf("the status is %+v", s)
	}

	require.NoError(t, Host{}.Destroy())
	if n.contents().Encrypted || !n.isZero(2*handover.HeaderSize) {
		t.Error("the header or a key slot is left")
	}
}

func TestDepositOpensTheVolumeAndIsPrivate(t *testing.T) {
	n := newNode(t, tpmtest.Start{})
	require.NoError(t, Host{}.Sync(Access{}))
	info, err := os.Stat(handover.DepositFile)
	require.NoError(t, err)
	if info.Mode() != 0o600 {
		t.Errorf("the deposit has the mode %v", info.Mode())
	}
	require.NoError(t, n.tryKey(n.deposit().Key))

	require.NoError(t, Host{}.SetRecoveryKey([]byte("the owner's")))
	if s := n.status(); s.RecoveryKey != "given" {
		t.Errorf("the status is %+v", s)
	}
	refused(t, n.tryKey(n.deposit().Key), luks.ErrWrongKey.Error())
}

func (n *node) deposit() (d sealed.Deposit) {
	require.NoError(n.t, json.Unmarshal([]byte(n.Read(handover.DepositFile)), &d))
	return d
}

func (n *node) tryKey(key []byte) error {
	v, err := sealed.Open(n.partition, partitionSize)
	require.NoError(n.t, err)
	_, err = v.Unlock(key)
	return err
}

func TestAStartThatFailsReportsNoNewVolume(t *testing.T) {
	n := newPlainNode(t, tpmtest.Start{})
	require.NoError(t, Host{}.Request(false))
	fails := func(want string) {
		t.Helper()
		isNew, err := Start("/", partitionPath)
		require.ErrorContains(t, err, want)
		require.False(t, isNew)
		require.Equal(t, handover.Contents{Requested: true}, n.contents())
	}
	n.Remove("/usr/lib/modules")
	fails("cannot load dm-crypt")
	openTPM = func() (tpm.TPM, error) { return tpm.TPM{}, tpm.ErrNone }
	fails(tpm.ErrNone.Error())
	n.Mkdir(handover.ImagePolicyKey)
	fails("is a directory")
	n.parent = 2
	fails("only init")
}

func TestErasingIsSynced(t *testing.T) {
	fsynctest.Check(t, func(dir string) func() error {
		fsynctest.Write(t, dir, "partition=headerjournal")
		d := &disk.Disk{File: openFile(t, dir+"/partition", os.O_RDWR), Size: 13}
		return func() error { return erase(d, 6) }
	}, fsynctest.Step{Call: "fsync partition", Files: "partition"})
}

func TestAPartitionThatCannotBeErasedIsReported(t *testing.T) {
	dir := t.TempDir()
	fsynctest.Write(t, dir, "partition=journal")
	require.ErrorIs(t, erase(&disk.Disk{File: openFile(t, dir+"/partition", os.O_RDONLY), Size: 7}, 0), unix.EBADF)
}

func openFile(t *testing.T, name string, flag int) *os.File {
	f, err := os.OpenFile(name, flag, 0)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, f.Close()) })
	return f
}
