package provision

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/node/encryption"
)

const (
	byTPM        = "boot_device: {luks: {tpm2: true}}\n"
	withAdmin    = "passwd: {users: [{name: core, ssh_authorized_keys: [" + publicKey + "]}]}\n"
	secretConfig = butane + byTPM + withAdmin + "storage: {files: [{path: /etc/secret, contents: {inline: hunter2}}]}"
)

// A fakeEncrypter records the steps that provisioning takes.
type fakeEncrypter struct {
	steps   []string
	refusal error
	seed    string
}

func (f *fakeEncrypter) step(name string) error {
	f.steps = append(f.steps, name)
	return f.refusal
}

func (f *fakeEncrypter) Request(discard bool) error { return f.step(fmt.Sprint("request ", discard)) }
func (f *fakeEncrypter) Use() error                 { return f.step("use") }
func (f *fakeEncrypter) Destroy() error             { return f.step("destroy") }
func (f *fakeEncrypter) Sync(encryption.Access) error {
	return f.step("sync")
}
func (f *fakeEncrypter) SetRecoveryKey(key []byte) error { return f.step("key " + string(key)) }
func (f *fakeEncrypter) ReadAccess() (encryption.Access, error) {
	return encryption.Access{Network: map[string]string{"1.network": "[Match]\nName=eth0\n"}}, nil
}

// withTPM returns a node on which init has left some files.
func withTPM(t *testing.T, files ...string) (*testNode, *fakeEncrypter) {
	n, f := newNode(t), new(fakeEncrypter)
	n.encrypter = f
	n.replaceSeed = func(config []byte) error {
		f.seed = string(config)
		return f.step("seed")
	}
	for _, name := range append(files, stateDevice) {
		n.write(name, "")
	}
	return n, f
}

func withNewVolume(t *testing.T) (*testNode, *fakeEncrypter) {
	return withTPM(t, handover.PartitionLink, handover.UnlockedFile, handover.NewFile)
}

func (f *fakeEncrypter) expect(t *testing.T, steps string) {
	t.Helper()
	if got := strings.Join(f.steps, ", "); got != steps {
		t.Errorf("the steps are %q, want %q", got, steps)
	}
	f.steps = nil
}

func TestEncryptionVerdicts(t *testing.T) {
	const root = "storage: {luks: [{name: root, label: luks-root, wipe_volume: true, device: /dev/disk/by-partlabel/root, "
	for config, want := range map[string]string{
		byTPM: "",
		"boot_device: {layout: x86_64, luks: {tpm2: true, discard: true, threshold: 1}}":                                              "",
		byTPM + "storage: {luks: [{name: root, key_file: {inline: a}}]}":                                                              "",
		root + "clevis: {tpm2: true}}], filesystems: [{device: /dev/mapper/root, format: ext4, label: root, wipe_filesystem: true}]}": "",
		root + "clevis: {tpm2: true}}], filesystems: [{device: /dev/mapper/root, format: xfs}]}":                                      "is ext4",
		root + "clevis: {tpm2: true}, options: [a]}]}":                                                                                "not supported for STATE",
		root + "key_file: {inline: a}}]}":                                                                                             "nothing would unlock STATE",
		root + "clevis: {custom: {pin: tpm2, config: '{}'}}}]}":                                                                       "custom pins",
		"boot_device: {luks: {discard: true}}":                                                                                        "nothing would unlock STATE",
		"boot_device: {luks: {tpm2: true, threshold: 2}}":                                                                             "threshold",
		"boot_device: {luks: {tpm2: true, tang: [{url: a}]}}":                                                                         "Tang servers",
		"boot_device: {luks: {tpm: true}}":                                                                                            "tpm2",
		"boot_device: {luks: {tpm2: perhaps}}":                                                                                        "true or false",
		"boot_device: {luks: yes}":                                                                                                    "expected",
		"boot_device: {luks: {tpm2: true}, layout: ppc64le}":                                                                          "the layout is x86_64 or aarch64",
		"boot_device: {luks: {tpm2: true}, mirror: {devices: [a]}}":                                                                   "two different devices",
		byTPM + "storage: 1": "expected",
		byTPM + "storage: {luks: [{name: root, clevis: 1}]}": "expected",
	} {
		got := Check(Document{Name: "f", Text: []byte(butane + config)}, applets).String()
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s:\n got %q\nwant %q", config, got, want)
		}
	}
}

func TestPlainStateGetsNothingOfAnEncryptedConfig(t *testing.T) {
	n, f := withTPM(t)
	n.must(n.boot(secretConfig))
	f.expect(t, "request false")
	if !strings.Contains(n.commands.String(), "reboot.target") {
		t.Errorf("no reboot in %q", &n.commands)
	}
	n.must(fs.WalkDir(n.Host.Root, ".", func(name string, _ fs.DirEntry, err error) error {
		if text, _ := fs.ReadFile(n.Host.Root, name); strings.Contains(string(text), "hunter2") {
			t.Errorf("%s has the secret", name)
		}
		return err
	}))
}

func TestEncryptionIsRefusedWhereItWouldLockOutOrErase(t *testing.T) {
	for want, prepare := range map[string]func(*testNode, *fakeEncrypter) string{
		"no TPM": func(_ *testNode, f *fakeEncrypter) string {
			f.refusal = errors.New("no TPM")
			return secretConfig
		},
		"init's reason": func(n *testNode, _ *fakeEncrypter) string {
			n.write(handover.FailedFile, "init's reason")
			return secretConfig
		},
		"no administrator has an SSH key": func(*testNode, *fakeEncrypter) string { return butane + byTPM },
		"an earlier boot has let somebody log in": func(n *testNode, _ *fakeEncrypter) string {
			_ = n.boot(butane + withAdmin + "mistake: 1")
			return secretConfig
		},
	} {
		n, f := withTPM(t)
		config := prepare(n, f)
		if err := n.boot(config); err == nil || !strings.Contains(n.log.String(), want) || strings.Contains(n.commands.String(), "reboot") {
			t.Errorf("%s: %v\n%s%s", want, err, &n.log, &n.commands)
		}
		n.expect("/etc/secret", "absent")
		if config == secretConfig {
			n.expect(keys+"core", publicKey)
		}
	}
}

func TestNewVolumeIsProvisionedAndTheSeedLosesItsSecrets(t *testing.T) {
	n, f := withNewVolume(t)
	n.write(handover.SystemCredentials+"/ssh.authorized_keys.core", publicKey)
	n.must(n.boot(strings.Replace(secretConfig, "storage: {", "storage: {luks: [{name: root, key_file: {inline: mine}}], ", 1)))
	f.expect(t, "use, key mine, sync, seed")
	n.expect("/etc/secret", "hunter2", "/var/"+handover.SavedCredentials+"/ssh.authorized_keys.core", publicKey)
	if strings.Contains(f.seed, "hunter2") || strings.Contains(f.seed, "mine") {
		t.Errorf("the seed is %s", f.seed)
	}
	n.must(n.apply(secretConfig, 0))

	reset, steps := withTPM(t)
	reset.must(reset.boot(f.seed + "\n\n"))
	steps.expect(t, "request false")
	reset, _ = withNewVolume(t)
	reset.must(reset.boot(f.seed))
	reset.expect(keys+"core", publicKey, "/etc/systemd/network/1.network", "eth0")
}

func TestUnlockedStateTakesNoOtherConfig(t *testing.T) {
	const attacker = butane + "passwd: {users: [{name: attacker, groups: [wheel], ssh_authorized_keys: [" + publicKey + "]}]}"
	n, _ := withNewVolume(t)
	n.drive.Name, n.drive.Config = "f", []byte(secretConfig)
	n.must((&boot{Node: &n.Node}).pin(n.drive)) // and then the power fails
	n.must(os.Remove(n.path(handover.NewFile)))
	refused := func(config string) {
		t.Helper()
		if err := n.boot(config); !errors.Is(err, errUnsigned) {
			t.Errorf("got %v", err)
		}
		n.expect(keys+"attacker", "absent", "/var/home/core/.ssh/authorized_keys", "absent")
	}
	refused(attacker)
	n.drive.Keys = []string{publicKey}
	refused(secretConfig)
	n.drive.Keys = nil
	n.must(n.boot(secretConfig))
	n.expect("/etc/secret", "hunter2")

	n, _ = withTPM(t, handover.PartitionLink, handover.UnlockedFile, stateLost) // open, and its file system is damaged
	refused(attacker)
}

func TestLockedNodeAdmitsItsOwnerAndEncryptsNothing(t *testing.T) {
	n, f := withTPM(t, handover.PartitionLink, handover.LockedFile, stateLost)
	n.must(n.boot(secretConfig))
	n.expect(keys+"core", publicKey, "/etc/secret", "absent")
	f.expect(t, "")
	n.must(n.Reset(false))
	f.expect(t, "destroy")
}

func TestRunningNodeCannotBeEncrypted(t *testing.T) {
	n, f := withTPM(t)
	if err := n.apply(secretConfig, 0); err == nil || !strings.Contains(n.log.String(), "only a first boot encrypts it") {
		t.Errorf("%v\n%s", err, &n.log)
	}
	f.expect(t, "")
}

// An earlier release refuses a config that asks for encryption, and its owner may use the node anyway.
func TestStateThatAnOlderReleaseUsedIsNotErased(t *testing.T) {
	const hostKey = "/var/lib/corebox/ssh/ssh_host_ed25519_key"
	for _, login := range []string{keys + "core", "/var/home/core/.ssh/authorized_keys"} {
		n, f := withTPM(t, hostKey)
		n.write(login, publicKey+"\n")
		if err := n.boot(secretConfig); err == nil || !strings.Contains(n.log.String(), "an earlier boot has let somebody log in") {
			t.Errorf("with %s: %v\n%s", login, err, &n.log)
		}
		f.expect(t, "")
	}

	n, f := withTPM(t, hostKey) // an earlier boot has found no config, and admitted nobody
	n.drive.Keys = []string{publicKey}
	n.must(n.boot(secretConfig))
	f.expect(t, "request false")
}

// A volume that is kept takes no other config, so that nobody could ever log in to this one.
func TestNewVolumeIsNotKeptWithoutAConfig(t *testing.T) {
	n, f := withNewVolume(t)
	n.must(n.boot("\n"))
	if len(f.steps) > 0 || n.exists(pinFile) || !n.exists(noticeFile) {
		t.Errorf("the steps are %q\n%s", f.steps, &n.log)
	}
}

func TestLockedNodePrefersTheHeaderToTheFirstConfig(t *testing.T) {
	const (
		header   = handover.AccessDir + "/" + handover.AccessEtc
		laterKey = publicKey + " later"
		homeKeys = "/var/home/core/.ssh/authorized_keys"
		files    = "storage: {files: [{path: /etc/systemd/network/1.network, contents: {inline: '#first'}}, " +
			"{path: /etc/systemd/network/2.network, contents: {inline: '#first'}}]}"
	)
	start := func(marks ...string) *testNode {
		n, _ := withTPM(t, append(marks, handover.PartitionLink, header+"/systemd/network/1.network")...)
		n.write(header+"/ssh/authorized_keys.d/core", laterKey+"\n")
		n.must(n.boot(butane + byTPM + withAdmin + files))
		return n
	}
	start(handover.LockedFile, stateLost).expect(homeKeys, laterKey, keys+"core", publicKey,
		"/etc/systemd/network/1.network", "absent", "/etc/systemd/network/2.network", "first")
	start(handover.UnlockedFile, handover.NewFile).expect(homeKeys, "absent", "/etc/systemd/network/1.network", "first")
}
