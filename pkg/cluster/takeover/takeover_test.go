package takeover

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/mount"
	"github.com/corebox-os/corebox/pkg/disk/uki"
	"github.com/corebox-os/corebox/pkg/node/installer"
	"github.com/corebox-os/corebox/pkg/node/netplan"
	"github.com/corebox-os/corebox/pkg/node/slotdir"
	"github.com/corebox-os/corebox/pkg/node/source"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

// A rented server is a directory with two loop devices. Its kexec unpacks the initramfs, and swaps the disks' names.
type rented struct {
	Server
	t            *testing.T
	stage        stage
	unreachable  bool   // the live system
	afterKexec   string // a script
	declines     bool   // the operator
	declinesOnly string // a question
	cluster      string // the current one
	notice       string // of the installed system
	differences  string // lines that override those of the probe
	dropsKexec   bool   // once, before the login
	denials      int
}

const rentedFiles = `mkdir -p etc/ssh proc/sys/kernel proc/self dev run/corebox-install slot tree/usr/bin tree/usr/lib/modules/6
ssh-keygen -q -t ed25519 -N '' -f etc/ssh/ssh_host_ed25519_key
echo 0 >proc/sys/kernel/kexec_load_disabled
echo 'MemAvailable: 600000 kB' >proc/meminfo
echo '1 0 8:1 / / rw - ext4 /dev/root rw' >proc/self/mountinfo
for n in 1 2; do
	truncate -s 4G disk$n; mkfs.ext4 -q -L old$n disk$n 8M
	mkdir -p sys/class/block/vd$n/device; echo 8:$n >sys/class/block/vd$n/dev; echo 8388608 >sys/class/block/vd$n/size
done
for name in bin/corebox lib/modules/6/modules.alias lib/modules/6/modules.dep lib/modules/6/modules.builtin; do echo >tree/usr/$name; done
install -D /dev/null tree/usr/lib/corebox/update-root.json
mkfs.erofs --quiet root.erofs tree`

func newRented(t *testing.T) *rented {
	need.Root(t)
	need.Programs(t, "ssh-keygen", "mkfs.ext4", "mkfs.erofs", "zstd", "bsdtar")
	r := &rented{t: t, stage: foreign}
	r.Server = Server{t.TempDir(), staticNetwork, r.keepInitramfs, r.boot, r.openRelease, func(*installer.Source) error { return nil }}
	r.sh(rentedFiles)
	for _, n := range []string{"1", "2"} {
		loop, err := mount.AttachLoop("", r.path("disk"+n), unix.LoopConfig{Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}})
		if err != nil {
			need.Missing(t, "loop devices")
		}
		t.Cleanup(func() { _ = loop.Close() })
		r.sh("cp -a " + loop.Name() + " dev/vd" + n)
	}
	root, err := os.ReadFile(r.path("root.erofs"))
	require.NoError(t, err)
	require.NoError(t, disktest.MakeSlotWithRoot(r.path("slot"), "1", root))
	require.NoError(t, disktest.MakeImage(r.path("image"), r.path("slot")))
	kernel, err := uki.Build(disktest.Program("stub"), []uki.Section{
		{Name: ".osrel", Data: []byte("VERSION_ID=1")}, {Name: ".cmdline", Data: []byte("roothash=" + r.read("slot/roothash"))},
		{Name: ".uname", Data: []byte("6")}, {Name: ".initrd", Data: make([]byte, 4)}, {Name: ".linux", Data: disktest.Program("linux")},
	})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(r.path("slot/corebox.efi"), kernel, 0o644))
	return r
}

func (r *rented) sh(script string) string {
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = r.root
	output, err := cmd.CombinedOutput()
	require.NoError(r.t, err, "%s", output)
	return string(output)
}

func (r *rented) keepInitramfs(_, initramfs int, _ string, _ int) error {
	r.sh(fmt.Sprintf("cat /proc/%d/fd/%d >initramfs", os.Getpid(), initramfs))
	return nil
}

func (r *rented) boot(how string) error {
	r.stage = installed
	if how == "kexec" {
		r.stage = live
		r.sh(`zstd -qdc <initramfs >unpacked || true # the last archive is not compressed
			for file in unpacked initramfs; do
				start=$(grep -aboP '070701[0-9A-F]{104}carried\x00' $file | head -n 1 | cut -d: -f1)
				test $((start % 4)) = 0
				tail -c +$((start + 1)) $file | bsdtar -x --strip-components 1
			done
			cmp slot/root.erofs run/corebox/live/root.erofs
			install -D /dev/null .` + sshdFile + `
			mv dev/vd1 dev/vd; mv dev/vd2 dev/vd1; mv dev/vd dev/vd2
			` + r.afterKexec)
	}
	return nil
}

func (r *rented) openRelease() (*installer.Source, error) {
	image, err := os.Open(r.path("image"))
	require.NoError(r.t, err)
	r.t.Cleanup(func() { _ = image.Close() })
	return installer.FromImage(image)
}

func (r *rented) shell(_ context.Context, user string, stdin io.Reader, words ...string) ([]byte, error) {
	isAdmitted := (user == NodeUser) != (r.stage == foreign)
	if !isAdmitted || r.stage == live && r.unreachable {
		r.denials++
		return nil, fmt.Errorf("ssh: Permission denied: %w", exec.Command("sh", "-c", "exit 255").Run())
	}
	if r.dropsKexec && slices.Contains(words, "kexec") {
		r.dropsKexec = false
		return nil, exec.Command("sh", "-c", "exit 255").Run()
	}
	if slices.Contains(words, optionsFile) {
		return []byte(r.read(espDir + "/" + source.SeedDir + "/files")), nil
	}
	if !slices.Contains(words, HelperVerb) {
		return fmt.Appendf(nil, "stage=%s\narchitecture=x86_64\nhostname=web\nport=2222\nmemory=1000000\nkey=%s\nnotice=%s\n%s", r.stage, publicKey, r.notice, r.differences), nil
	}
	var output bytes.Buffer
	err := r.serve(words[len(words)-1], stdin, &output)
	return output.Bytes(), err
}

// install returns the output, and the error as its last line.
func (r *rented) install(i Installation) string {
	var lines []string
	i.Shell, i.Timeout, i.Disk = r.shell, 10*time.Minute, cmp.Or(i.Disk, "vd1")
	i.Say = func(line string) { lines = append(lines, line) }
	i.Slot = func(context.Context, string) (slotdir.Slot, error) { return slotdir.Open(r.path("slot")) }
	i.Role = func(string) (string, error) { return "a node of " + r.cluster, nil }
	i.OfferWindow = func() string { return "03:00 2h" }
	i.Confirm = func(question string) error {
		return map[bool]error{true: errors.New("declined")}[r.declines || question == r.declinesOnly]
	}
	var err error
	synctest.Test(r.t, func(t *testing.T) { _, _, err = i.Run(t.Context()) })
	return fmt.Sprint(strings.Join(lines, "\n"), "\n", err)
}

// holds returns the labels or the partition tables of the disks, as the host's blkid sees them. It exits with 2 for a blank disk.
func (r *rented) holds() []string {
	return strings.Fields(r.sh("blkid -p -o value -s LABEL -s PTTYPE disk1 disk2 || [ $? = 2 ]"))
}

func TestInstallation(t *testing.T) {
	r := newRented(t)
	r.declines = true
	require.Regexp(t, `(?s)erases .*vd1 4.0G.*ext4 old1, mounted on /.*other disk.*login keys  SHA256:.*updates +only from the channel.*hoster's reset.*declined; nothing was changed$`, r.install(Installation{}))
	require.NoFileExists(t, r.path("initramfs"))

	r.declines, r.unreachable = false, true
	require.Contains(t, r.install(Installation{}), "nothing was erased, because the live system was not reached")
	require.Less(t, r.denials, 10)
	seed, err := source.NoCloud(os.DirFS(r.path(espDir + "/" + source.SeedDir)))
	require.NoError(t, err)
	require.Equal(t, []string{"web", publicKey}, append([]string{seed.Hostname}, seed.Keys...))
	require.True(t, seed.HasNetwork())
	require.Regexp(t, "PRIVATE KEY.*Port 2222.*allow tcp 2222.*allow deployed.*REBOOT_WINDOW=03:00 2h", r.read(espDir+"/"+source.SeedDir+"/files"))

	r.declines, r.unreachable = true, false
	require.Contains(t, r.install(Installation{}), "declined")
	r.declines = false
	require.Contains(t, r.install(Installation{Request: Request{Disk: "vd2"}}), "other options")
	r.cluster = "production"
	require.Contains(t, r.install(Installation{}), "other options")
	r.cluster = ""
	require.Equal(t, []string{"old1", "old2"}, r.holds())

	// The write fails, and leaves a disk without its IDs.
	busy, err := os.OpenFile(r.path("dev/vd2"), os.O_WRONLY|unix.O_EXCL, 0)
	require.NoError(t, err)
	require.Contains(t, r.install(Installation{}), "the live system stays up")
	_, err = busy.Write(make([]byte, 1<<20))
	require.NoError(t, cmp.Or(err, busy.Close()))
	require.ErrorIs(t, os.Symlink(givenUp, r.path(decisionLink)), os.ErrExist, "the timer can still reboot")
	require.Error(t, r.serve("reboot", nil, nil))

	require.Contains(t, r.install(Installation{}), "rebooting into the installed system\n<nil>")
	require.Equal(t, []string{"gpt", "old2"}, r.holds())
	version, err := disktest.Boot(r.path("disk1"))
	require.NoError(t, err)
	require.Equal(t, "1", version)
	require.Equal(t, "\n<nil>", r.install(Installation{}))
	other := Request{Disk: "vd2", Wipe: []string{"vd1"}, Window: "01:00 1h", Image: "metal", Keys: []string{publicKey}, Config: []byte("a"), Network: []byte("b")}
	require.Contains(t, r.install(Installation{Request: other}), "this --config, --disk, --image/--flavor, --network, --ssh-key, --window, --wipe; nothing")
	r.notice = "This node is not provisioned: no such disk."
	require.Equal(t, "\n<nil>", r.install(Installation{}), "the words of a notice decide nothing")
	r.differences = "refused=yes"
	require.Contains(t, r.install(Installation{}), "has not applied its config (no such disk.)")

	r.stage, r.differences = foreign, "" // a rescue system
	r.sh("rm -r run/corebox")
	require.Contains(t, r.install(Installation{}), "holds a corebox node")
}

func TestAnUnsuitableServerStaysAsItIs(t *testing.T) {
	for want, change := range map[string]func(*rented){
		"its architecture is i686":  func(r *rented) { r.differences = "architecture=i686" },
		"it has 64 MiB of memory, ": func(r *rented) { r.differences = "memory=65536" },
		"built without kexec":       func(r *rented) { r.sh("rm proc/sys/kernel/kexec_load_disabled") },
		"forbids kexec":             func(r *rented) { r.sh("echo 1 >proc/sys/kernel/kexec_load_disabled") },
		"refuses kexec":             func(r *rented) { r.load = func(int, int, string, int) error { return unix.EPERM } },
	} {
		r := newRented(t)
		change(r)
		require.Regexp(t, want+".*nothing was changed$", r.install(Installation{}))
		require.Equal(t, foreign, r.stage)
	}
}

func TestTheLiveSystemErasesNothing(t *testing.T) {
	for want, script := range map[string]string{
		"the time is up":        "ln -s " + givenUp + " ." + decisionLink,
		"does not see the disk": "rm -r sys/class/block/vd2",
		"from the hypervisor":   "rm ." + sshdFile,
		"refused the settings":  "mkdir ." + filepath.Dir(refusalFile) + "; echo no card >." + refusalFile,
	} {
		r := newRented(t)
		r.afterKexec = script
		require.Regexp(t, want+".*nothing was erased", r.install(Installation{}))
		require.Equal(t, []string{"old1", "old2"}, r.holds())
	}
}

func TestASecondServerWithTwoDisks(t *testing.T) {
	r := newRented(t)
	replica, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = replica.Close() }()
	i := Installation{Request: Request{Wipe: []string{"/dev/vd2"}}, Replicas: []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:0")}}
	require.Regexp(t, "cannot connect to the current cluster.*nothing was changed", r.install(i))

	i.Replicas = append(i.Replicas, netip.MustParseAddrPort(replica.Addr().String()))
	r.sh("install -D /dev/null lib/systemd/libsystemd-shared-245.so")
	require.Regexp(t, "kexec-tools.*nothing was changed", r.install(i))

	r.sh("install -D /dev/null sbin/kexec")
	r.dropsKexec = true
	require.Regexp(t, "(?s)erases .*vd1.*erases .*vd2.*<nil>$", r.install(i))
	require.Equal(t, []string{"gpt"}, r.holds())
}

func TestTheLiveSystemLacksWhatWasAskedFor(t *testing.T) {
	network, _ := staticNetwork(netplan.Host{})
	for want, i := range map[string]Installation{
		"the config names /dev/sdc":             {Request: Request{Config: []byte(dataDisk)}},
		"cannot connect to the current cluster": {Request: Request{Network: network.Config}, Replicas: []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:0")}},
	} {
		r := newRented(t)
		require.Regexp(t, want+".*nothing was erased", r.install(i))
		require.Equal(t, []string{"old1", "old2"}, r.holds())
	}
}

func TestAConfigDoesNotReplaceTheWindow(t *testing.T) {
	o := order{Window: "03:00 2h", Request: Request{Config: []byte("#cloud-config\nwrite_files: [{path: /etc/corebox/update.conf, content: CHANNEL=beta}]")}}
	require.Contains(t, string(o.files(nil)[espDir+"/"+source.SeedDir+"/files"]), "/update.conf.d/")
}

func TestAKeysCommentCannotControlTheTerminal(t *testing.T) {
	o := order{Keys: []string{"restrict " + publicKey + " ann@\x1b[2J" + strings.Repeat("x", 999)}}
	require.Regexp(t, `^SHA256:\S+ "ann@\\x1b\[2Jx{52}", with the options "restrict"$`, o.describeKeys()[0])
}

func TestARepeatNoticesARemovedKey(t *testing.T) {
	r := Request{Keys: []string{publicKey, "ssh-dss AAAA which was left out"}}
	node := Login{shell: func(context.Context, string, io.Reader, ...string) ([]byte, error) {
		return []byte(r.digests()[0]), nil
	}}
	require.ErrorContains(t, r.checkInstalled(t.Context(), node), "no longer has a key")
	require.ErrorContains(t, Request{Keys: []string{"another"}}.checkInstalled(t.Context(), node), "and add the key to ~core/.ssh/authorized_keys")
	require.ErrorContains(t, Request{Window: "04:44 4h"}.checkInstalled(t.Context(), node), "and set REBOOT_WINDOW")
	node.keys = []string{publicKey}
	require.NoError(t, r.checkInstalled(t.Context(), node))
}
