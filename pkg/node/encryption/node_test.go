package encryption

import (
	"crypto/sha256"
	"encoding/binary"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-tpm/tpm2/transport"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/dm"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/luks"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
	"github.com/corebox-os/corebox/pkg/testbed/roottest"
	"github.com/corebox-os/corebox/pkg/testbed/tpmtest"
)

const (
	partitionPath = "/dev/vda6"
	partitionSize = luks.DataOffset + ext4.Size
	globalVendor  = "-8be4df61-93ca-11d2-aa0d-00e098032b8c"
	eventLog      = "/sys/kernel/security/tpm0/binary_bios_measurements"
)

func refused(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

// A node is a root directory with a file for STATE's partition, and swtpm.
type node struct {
	*roottest.Root
	t         *testing.T
	host      *tpmtest.Host
	partition *os.File
	parent    int      // the PID of the caller of Start
	mapping   dm.Crypt // what the device mapper has

	// These describe the next boot.
	start tpmtest.Start
	kek   string
}

// keptOpen lets one connection to swtpm serve a whole boot.
type keptOpen struct{ transport.TPM }

func (keptOpen) Close() error { return nil }

// newPlainNode returns a running node whose STATE is not encrypted.
func newPlainNode(t *testing.T, start tpmtest.Start) *node {
	n := &node{t: t, host: tpmtest.New(t), parent: 1, start: start, kek: "a KEK"}
	n.Root = roottest.Enter(t)
	openTPM = func() (tpm.TPM, error) { return tpm.TPM{TPMCloser: keptOpen{n.host.TPM}}, nil }
	openDisk = roottest.OpenDisk
	openCrypt = func(c dm.Crypt) (string, error) {
		n.mapping = c
		return "/dev/dm-1", nil
	}
	cryptKey = func(string) ([]byte, error) {
		if n.mapping.Key == nil {
			return nil, unix.ENXIO
		}
		return n.mapping.Key, nil
	}
	parentID = func() int { return n.parent }

	var system unix.Utsname
	require.NoError(t, unix.Uname(&system))
	modules := "/usr/lib/modules/" + unix.ByteSliceToString(system.Release[:])
	n.Write(modules+"/modules.dep", "")
	n.Write(modules+"/modules.builtin", "kernel/xts.ko\nkernel/dm-crypt.ko\n")
	n.Write("/init", "")
	n.partition = n.Sparse(partitionPath, partitionSize)
	n.powerOn()
	n.Symlink(partitionPath, plainLink)
	return n
}

// newNode returns a running node whose encrypted STATE is in use.
func newNode(t *testing.T, start tpmtest.Start) *node {
	n := newPlainNode(t, start)
	require.NoError(t, Host{}.Request(false))
	_, err := n.runInit()
	require.NoError(t, err)
	require.NoError(t, Host{}.Use())
	return n
}

func (n *node) powerOn() {
	var b tpm.Boot
	n.OnHost(func() { b = n.host.Boot(n.start) })
	n.Remove("/run", "/dev/mapper", "/sys", "/.extra")
	n.Mkdir("/run/corebox", "/dev/mapper")
	n.mapping = dm.Crypt{}
	if b.PolicyKey != nil {
		n.Write(handover.ImagePolicyKey, string(b.PolicyKey))
		n.Write(handover.ImageSignatures, string(b.Signatures))
		n.Write(handover.PolicyKeyFile, string(b.PolicyKey))
	}
	if b.SecureBoot {
		n.measureSecureBoot()
	}
}

// measureSecureBoot plays firmware that measures KEK, db, and the entry of db that admits the boot.
func (n *node) measureSecureBoot() {
	const (
		variableConfig, variableAuthority = 0x80000001, 0x800000e0

		dbVendor = "\xcb\xb2\x19\xd7\x3a\x3d\x96\x45\xa3\xbc\xda\xd0\x0e\x67\x65\x6f"
		spec     = "Spec ID Event03\x00" + "\x00\x00\x00\x00\x00\x02\x00\x02" + "\x01\x00\x00\x00" + "\x0b\x00\x20\x00" + "\x00"
		entry    = "the owner's GUID" + "and thirty-two bytes of the hash"
		db       = "the type of list" + "\x4c\x00\x00\x00" + "\x00\x00\x00\x00" + "\x30\x00\x00\x00" + entry
	)
	le := binary.LittleEndian
	log := append(le.AppendUint32(make([]byte, 28), uint32(len(spec))), spec...)
	record := func(kind uint32, data string) {
		sum := sha256.Sum256([]byte(data))
		log = le.AppendUint32(le.AppendUint32(log, tpm.SecureBootPCR), kind)
		log = slices.Concat(log, []byte("\x01\x00\x00\x00\x0b\x00"), sum[:], le.AppendUint32(nil, uint32(len(data))), []byte(data))
	}
	measure := func(kind uint32, name, value string) {
		data := le.AppendUint64(le.AppendUint64([]byte(dbVendor), uint64(len(name))), uint64(len(value)))
		for _, letter := range []byte(name) {
			data = append(data, letter, 0)
		}
		record(kind, string(data)+value)
		n.host.Extend(tpm.SecureBootPCR, string(data)+value)
	}
	record(0, n.start.Firmware+"true") // what tpmtest has measured
	measure(variableConfig, "KEK", n.kek)
	measure(variableConfig, "db", db)
	measure(variableAuthority, "db", entry)
	n.Write(eventLog, string(log))
	n.Write(esp.Vars+"/SecureBoot"+globalVendor, "attr\x01")
	n.Write(esp.Vars+"/db-d719b2cb-3d3a-4596-a3bc-dad00e67656f", "attr"+db)
	n.setKEK(n.kek)
}

func (n *node) setKEK(value string) {
	n.kek = value
	n.Write(esp.Vars+"/KEK"+globalVendor, "attr"+value)
}

// runInit calls Start, and leaves the files that init does.
func (n *node) runInit() (isNew bool, err error) {
	isNew, err = Start("/", partitionPath)
	n.Symlink(partitionPath, handover.PartitionLink)
	if err != nil {
		n.Write(handover.LockedFile, err.Error())
		return isNew, err
	}
	n.Write(handover.UnlockedFile, "")
	return isNew, nil
}

// reboot returns why STATE stays locked.
func (n *node) reboot() error {
	n.t.Helper()
	n.powerOn()
	isNew, err := n.runInit()
	if isNew {
		n.t.Fatal("the boot has replaced a volume that is in use")
	}
	return err
}

func (n *node) status() Status {
	n.t.Helper()
	s, err := ReadStatus()
	require.NoError(n.t, err)
	return s
}

func (n *node) recoveryKey() (key string) {
	n.t.Helper()
	require.NoError(n.t, ShowRecoveryKey(func(shown string) error {
		key = shown
		return nil
	}))
	return key
}
