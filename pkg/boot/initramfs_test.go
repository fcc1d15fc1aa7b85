package boot

import (
	"context"
	"io"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/dm"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/testbed/roottest"
)

const (
	statePath = "/dev/vda6"
	// stateFiles is what a mount of STATE shows, whatever its device holds.
	stateFiles = "/state"
	// firmwareFiles is what a mount of efivarfs shows.
	firmwareFiles = "/firmware"
	secureBoot    = firmwareFiles + "/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c"
	ownID         = "0123456789abcdef0123456789abcdef\n"
	coreKeys      = stored + "/ssh/authorized_keys.d/core"
)

// An initramfs is a boot whose root is mounted. A file stands for the partition of its STATE.
type initramfs struct {
	*roottest.Root
	*boot
	t          *testing.T
	partition  *os.File
	filesystem *os.File // the partition, or the open volume
	writable   int      // how often STATE was mounted for writing
	checked    int
	result     checkResult // of e2fsck

	abortedJournal bool // a mount reveals errors
}

func newInitramfs(t *testing.T) *initramfs {
	i := &initramfs{Root: roottest.Enter(t), t: t}
	i.partition = i.Sparse(statePath, ext4.Size)
	i.boot = &boot{console: &console{kmsg: i.Sparse("/log", 0)}}
	i.firmware.openTPM = func() (io.ReadWriteCloser, error) { return nil, fs.ErrNotExist }
	i.firmware.variable = efiVariable
	state := gpt.Partition{Number: 6, Type: gpt.Var, Size: ext4.Size, Attributes: gpt.FixedSize}
	i.slot.path, i.slot.table = "/dev/vda", &gpt.Table{Partitions: []gpt.Partition{state}}

	i.Mkdir(firmwareFiles, runDir)
	i.Write(etcDir+"/passwd", "core:x:500:500::/home/core:/bin/sh\n")
	i.Write(etcDir+"/group", "wheel:x:10:core\n")
	i.Write(stateFiles+"/lib/corebox/machine-id", ownID)
	i.Write(stateFiles+"/home/core/.ssh/authorized_keys", "the key on STATE")

	t.Cleanup(func() { sysMount, stateChecker, closeVolume = unix.Mount, e2fsck, dm.Remove })
	sysMount = i.mount
	stateChecker = func(context.Context, string, io.Writer) checker {
		return func(args ...string) (checkResult, error) {
			if args[0] != "-p" {
				t.Errorf("a boot runs e2fsck %q", args)
			}
			i.checked++
			return i.result, nil
		}
	}
	return i
}

// mount shows nothing of the host's kernel.
func (i *initramfs) mount(source, target, kind string, flags uintptr, data string) error {
	switch kind {
	case "ext4":
		if flags&unix.MS_RDONLY == 0 {
			i.writable++
		}
		if i.abortedJournal {
			i.markErrors()
		}
		return unix.Mount(stateFiles, target, "", unix.MS_BIND, "")
	case "efivarfs":
		return unix.Mount(firmwareFiles, target, "", unix.MS_BIND, "")
	case "overlay", "none", "tmpfs":
		if target != "/run" {
			return unix.Mount(source, target, kind, flags, data)
		}
	}
	return nil
}

// setHelper installs a script in place of nodectl, which appends its arguments to /asked.
func (i *initramfs) setHelper(script string) {
	var shell []byte
	var err error
	i.OnHost(func() { shell, err = os.ReadFile("/bin/busybox") })
	require.NoError(i.t, err)
	i.Write("/dev/null", "")
	for name, text := range map[string]string{"/sh": string(shell), sysroot + "/usr/bin/corebox": "#!/sh\necho \"$*\" >>/asked\n" + script} {
		i.Write(name, text)
		require.NoError(i.t, os.Chmod(name, 0o755))
	}
}

func (i *initramfs) put(f *os.File, at int64, text string) {
	_, err := f.WriteAt([]byte(text), at)
	require.NoError(i.t, err)
}

// format writes no more than the superblock of an ext4 without checksums.
func (i *initramfs) format(f *os.File) {
	i.filesystem = f
	i.put(f, 1024+0x38, "\x53\xef\x01")
	i.put(f, 1024+0x60, "\x40") // extents
}

func (i *initramfs) markErrors() { i.put(i.filesystem, 1024+0x3a, "\x03") }

// encrypt makes STATE a volume whose header offers a key. It returns the device of the open volume.
func (i *initramfs) encrypt(helper string) *os.File {
	i.put(i.partition, 0, "LUKS\xba\xbe")
	i.setHelper(helper)
	i.Write(handover.AccessDir+"/"+handover.AccessEtc+"/ssh/authorized_keys.d/core", "the key in the header")
	return i.Sparse(handover.Device, ext4.Size)
}

func (i *initramfs) start(f *os.File) string {
	data, err := io.ReadAll(io.NewSectionReader(f, 0, 8192))
	require.NoError(i.t, err)
	return string(data)
}

// stateMounts undoes the mounts at /var, and counts those of STATE.
func (i *initramfs) stateMounts() (count int) {
	for {
		if i.Has(varDir + "/home") {
			count++
		}
		if unix.Unmount(varDir, unix.MNT_DETACH) != nil {
			return count
		}
	}
}

// outcome describes what mountState has left.
func (i *initramfs) outcome() string {
	var words []string
	for _, fact := range []struct {
		holds bool
		word  string
	}{
		{i.Has(varDir + "/home"), "mounted"},
		{i.Has(lost), "lost"},
		{i.Has(stored + "/systemd/system/default.target"), "rescue"},
		{i.Has(stored + "/systemd/system/getty@.service.d/rescue.conf"), "open console"},
		{i.Has(unattendedFile), "unattended"},
		{i.Has(coreKeys), strings.TrimSpace(i.Read(coreKeys))},
	} {
		if fact.holds {
			words = append(words, fact.word)
		}
	}
	return strings.Join(words, ", ")
}
