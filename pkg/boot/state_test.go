package boot

import (
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/boot/firstboot"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
)

func TestOnlyAnEmptyStateIsFormatted(t *testing.T) {
	const salvaged = "lost, the key on STATE"
	for name, c := range map[string]struct {
		prepare            func(*initramfs)
		formatted, checked bool
		want               string
	}{
		"zeros":   {func(*initramfs) {}, true, false, "mounted"},
		"a claim": {func(i *initramfs) { i.put(i.partition, 0, ext4.ClaimText+strings.Repeat("old", 1000)) }, true, false, "mounted"},
		"ext4":    {func(i *initramfs) { i.format(i.partition) }, false, false, "mounted"},
		"data":    {func(i *initramfs) { i.put(i.partition, 0, strings.Repeat("data", 1024)) }, false, false, "lost"},
		"xfs":     {func(i *initramfs) { i.put(i.partition, 0, "XFSB\x00\x00\x10\x00") }, false, false, "lost"},
		"a copy":  {func(i *initramfs) { i.slot.doubt = errors.New("it may be a copy") }, false, false, "lost"},
		"harmless errors": {func(i *initramfs) {
			i.format(i.partition)
			i.markErrors()
			i.result = checkCorrected
		}, false, true, "mounted"},
		"errors that need consent": {func(i *initramfs) {
			i.format(i.partition)
			i.markErrors()
			i.result = checkUncorrected
		}, false, true, salvaged},
		"errors in the journal": {func(i *initramfs) {
			i.format(i.partition)
			i.abortedJournal, i.result = true, checkUncorrected
		}, false, true, salvaged},
		"a half whose mirror does not start": {func(i *initramfs) {
			i.slot.table.Partitions[0].Attributes |= mirror.Attribute
			i.setHelper("exit 1")
		}, false, false, "lost"},
		"a request for a mirror that fails": {func(i *initramfs) {
			require.NoError(i.t, mirror.Request(i.partition, ext4.Size))
			i.setHelper("exit 1")
		}, false, false, "lost"},
	} {
		t.Run(name, func(t *testing.T) {
			i := newInitramfs(t)
			c.prepare(i)
			before := i.start(i.partition)
			require.NoError(t, i.mountState())
			got, checked := i.outcome(), i.checked > 0
			formatted := i.start(i.partition) != before && !i.abortedJournal
			if got != c.want || formatted != c.formatted || checked != c.checked {
				t.Errorf("%s; formatted: %t; checked: %t\n%s", got, formatted, checked, i.Read("/log"))
			}
			if mayWrite := got == "mounted" || i.abortedJournal; (i.writable > 0) != mayWrite {
				t.Errorf("%d mounts for writing", i.writable)
			}
			if mounts := i.stateMounts(); (mounts > 0) != (got == "mounted") {
				t.Errorf("STATE is mounted %d times", mounts)
			}
		})
	}
}

func TestMirrorThatHasCaughtUpEndsTheBoot(t *testing.T) {
	i := newInitramfs(t)
	i.slot.table.Partitions[0].Attributes |= mirror.Attribute
	i.setHelper(`case "$*" in *--wait*) echo ` + mirror.Reboot + ";; *) echo " + mirror.Late + ";; esac")
	if err := i.mountState(); !errors.Is(err, errCaughtUp) || strings.Count(i.Read("/asked"), "--catch-up=true") != 2 {
		t.Errorf("got %v after %q", err, i.Read("/asked"))
	}
	i.options.Rescue = true
	i.Remove("/asked")
	i.setHelper("")
	require.NoError(t, i.startMirror())
	if asked := i.Read("/asked"); strings.Count(asked, "--catch-up=false") != 1 {
		t.Errorf("the rescue entry asks for %q", asked)
	}
	if !i.Has(mirror.Dir) || !i.Has(runDir+"/health.d/16-mirror") {
		t.Error("the running system does not watch the mirror")
	}
	i.setHelper("exit 1")
	if i.startMirror() == nil {
		t.Error("an array that has not started is used")
	}
}

func TestWhoGetsIn(t *testing.T) {
	const fromState, fromHeader = "the key on STATE", "the key in the header"
	facts := map[string]func(*initramfs){
		"plain":      func(i *initramfs) { i.format(i.partition) },
		"unreadable": func(i *initramfs) { i.put(i.partition, 0, strings.Repeat("data", 1024)) },
		"unsealed":   func(i *initramfs) { i.format(i.encrypt("echo open")) },
		"ruined":     func(i *initramfs) { i.encrypt("echo open") },
		"closable": func(i *initramfs) {
			i.Write(handover.SystemCredentials+"/secret", "")
			closeVolume = func(string) error { return nil }
		},
		"locked": func(i *initramfs) {
			i.encrypt("exit 1")
			i.Remove(handover.Device)
		},
		"damaged": func(i *initramfs) {
			i.markErrors()
			i.result = checkUncorrected
		},
		"chosen":    func(i *initramfs) { i.options.Rescue = true },
		"requested": func(i *initramfs) { i.Write(stateFiles+"/"+requestFile, "") },
		"failing":   func(i *initramfs) { i.Write(stateFiles+"/"+attemptsFile, i.options.Root.String()+" 3\n") },
		"off": func(i *initramfs) {
			i.Write(stateFiles+"/"+changesDir+"/"+offSwitch, "")
			i.Write(handover.AccessDir+"/"+changesDir+"/"+offSwitch, "")
		},
		"on-again": func(i *initramfs) {
			i.Write(stateFiles+"/"+importsDir+"/"+offSwitch, "")
			i.Mkdir(stateFiles + "/" + changesDir + "/corebox")
			require.NoError(i.t, unix.Mknod(stateFiles+"/"+changesDir+"/"+offSwitch, unix.S_IFCHR, 0)) // a whiteout
		},
		"perhaps-off":  func(i *initramfs) { i.Symlink("corebox", stateFiles+"/"+changesDir+"/corebox") },
		"signed":       func(i *initramfs) { i.line.signed = true },
		"enforcing":    func(i *initramfs) { i.Write(secureBoot, "attr\x01") },
		"permissive":   func(i *initramfs) { i.Write(secureBoot, "attr\x00") },
		"truncated":    func(i *initramfs) { i.Write(secureBoot, "attr") },
		"no-variables": func(i *initramfs) { i.Remove(firmwareFiles) },
	}
	for given, want := range map[string]string{
		"plain chosen":                     "lost, rescue, open console, " + fromState,
		"plain requested":                  "lost, rescue, open console, " + fromState,
		"plain failing":                    "lost, rescue, unattended, " + fromState,
		"plain chosen off":                 "mounted",
		"plain chosen perhaps-off":         "mounted",
		"plain chosen on-again":            "lost, rescue, open console, " + fromState,
		"unsealed damaged off":             "lost, " + fromState,
		"ruined closable":                  "lost, " + fromHeader,
		"plain damaged off":                "lost",
		"plain damaged chosen":             "lost, rescue, open console, " + fromState,
		"plain chosen enforcing":           "lost, rescue, open console, " + fromState,
		"plain chosen signed":              "lost, rescue, open console, " + fromState,
		"plain chosen signed permissive":   "lost, rescue, open console, " + fromState,
		"plain chosen signed enforcing":    "lost, rescue, " + fromState,
		"plain chosen signed truncated":    "lost, rescue, " + fromState,
		"plain chosen signed no-variables": "lost, rescue, " + fromState,
		"plain requested signed enforcing": "lost, rescue, open console, " + fromState,
		"unreadable chosen":                "lost, rescue",
		"unsealed":                         "mounted",
		"unsealed requested":               "lost, rescue, " + fromState,
		"ruined":                           "lost", // it cannot be locked again without the device mapper
		"locked":                           "lost, " + fromHeader,
		"locked chosen":                    "lost, rescue, open console, " + fromHeader,
		"locked chosen off":                "lost, " + fromHeader,
	} {
		t.Run(given, func(t *testing.T) {
			i := newInitramfs(t)
			for fact := range strings.FieldsSeq(given) {
				facts[fact](i)
			}
			require.NoError(t, i.mountState())
			if got := i.outcome(); got != want {
				t.Errorf("got %q, want %q\n%s", got, want, i.Read("/log"))
			}
			isOpen := i.unsealed || i.Has(handover.UnlockedFile) || i.Has(handover.SystemCredentials)
			if strings.Contains(want, fromHeader) && isOpen {
				t.Error("an unsigned key admits to a node with secrets")
			}
			if mounts := i.stateMounts(); (mounts > 0) != (want == "mounted") {
				t.Errorf("STATE is mounted %d times", mounts)
			}
		})
	}
}

func TestSealThatStaysOpenEndsTheBoot(t *testing.T) {
	i := newInitramfs(t)
	i.line.signed = true
	i.Write(firmwareFiles+"/"+measuredVariable, "")
	if err := i.mountState(); !errors.Is(err, errSealOpen) || i.outcome() != "" {
		t.Errorf("got %v; %s", err, i.outcome())
	}
}

func TestOnlyANewVolumeIsFormatted(t *testing.T) {
	for outcome, isNew := range map[string]bool{"new": true, "open": false} {
		t.Run(outcome, func(t *testing.T) {
			i := newInitramfs(t)
			volume := i.encrypt("echo " + outcome)
			i.format(volume)
			i.Write(stateFiles+"/"+handover.SavedCredentials+"/name", "saved")
			i.Write(handover.ImagePolicyKey, "the policy key")
			before := i.start(volume)
			require.NoError(t, i.mountState())
			formatted := i.start(volume) != before && !strings.HasPrefix(i.start(volume), ext4.ClaimText)
			if i.outcome() != "mounted" || formatted != isNew || i.Has(handover.NewFile) != isNew {
				t.Errorf("%s; formatted: %t\n%s", i.outcome(), formatted, i.Read("/log"))
			}
			if i.Read(handover.SystemCredentials+"/name") != "saved" || i.Read(handover.PolicyKeyFile) != "the policy key" {
				t.Error("the running system lacks the credentials or the policy key")
			}
			for _, name := range []string{handover.PartitionLink, runDir + "/health.d/13-recovery-key", runDir + "/health.d/14-next-boot", "/run/systemd/system/multi-user.target.wants/corebox-state-seal.service"} {
				if !i.Has(name) {
					t.Errorf("%s is missing", name)
				}
			}
		})
	}
}

func TestRescueEntryEncryptsNothing(t *testing.T) {
	i := newInitramfs(t)
	require.NoError(t, handover.Request(i.partition, false))
	i.setHelper("echo new")
	i.options.Rescue = true
	if err := i.unseal(i.slot.table.Partitions[0], statePath); err != nil || i.unsealed || i.Has("/asked") {
		t.Errorf("got %v after %q", err, i.Read("/asked"))
	}
}

func TestStateOfAFixedSizeDoesNotGrow(t *testing.T) {
	i := newInitramfs(t)
	for _, c := range []struct {
		attributes      uint64
		mirrored, grows bool
	}{{0, false, true}, {gpt.FixedSize, false, false}, {0, true, false}} {
		i.mirrored = c.mirrored
		_, err := i.growPartition(gpt.Partition{Attributes: c.attributes})
		if opensDisk := errors.Is(err, fs.ErrNotExist); opensDisk != c.grows {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestFirstBootLeavesTheDiskToItsConfig(t *testing.T) {
	i := newInitramfs(t)
	expect := func(what string, want bool) {
		if awaitsConfig() != want {
			t.Errorf("%s awaits a config: %t", what, !want)
		}
	}
	expect("an image without provisioning", false)
	i.Write(sysroot+"/usr/lib/systemd/system/corebox-provision.service", "")
	expect("a new node", true)
	i.Write(machineID, ownID)
	expect("a provisioned node", false)
	require.NoError(t, firstboot.State(varDir).Begin())
	expect("a repeated first boot", true)
}

func TestFailedEncryptionIsRecorded(t *testing.T) {
	i := newInitramfs(t)
	require.NoError(t, handover.Request(i.partition, false))
	i.setHelper("echo there is no TPM >&2; exit 1")
	require.NoError(t, i.mountState())
	if i.outcome() != "mounted" || i.Read(handover.FailedFile) != "there is no TPM\n" || i.Has(handover.UnlockedFile) {
		t.Errorf("%s; the reason is %q", i.outcome(), i.Read(handover.FailedFile))
	}
}

func TestWhichBootsProvision(t *testing.T) {
	state := firstboot.State(stateFiles)
	for name, c := range map[string]struct {
		prepare                  func(*initramfs) error
		keepsData, sameID, first bool
	}{
		"a later boot": {func(*initramfs) error { return nil }, true, true, false},
		"a reset":      {func(*initramfs) error { return state.RequestReset() }, false, false, true},
		"a clone": {func(i *initramfs) error {
			i.Mkdir(stateFiles + "/lib/corebox/config")
			return state.RequestIdentity()
		}, true, false, true},
		"a rescue boot before a reset": {func(i *initramfs) error {
			i.options.Rescue = true
			return state.RequestReset()
		}, true, true, false},
		"a STATE that fails after the mount": {func(i *initramfs) error {
			i.Write(stateFiles+"/"+importsDir, "no directory")
			return nil
		}, true, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			i := newInitramfs(t)
			i.format(i.partition)
			require.NoError(t, c.prepare(i))
			require.NoError(t, i.mountState())
			require.NoError(t, i.mountEtc())
			i.Write(etcDir+"/changed", "")
			if persists := i.Has(stateFiles + "/" + changesDir + "/changed"); persists == i.stateless {
				t.Errorf("changes to /etc persist: %t", persists)
			}
			keepsData, id, first := i.Has(stateFiles+"/home"), i.Read(etcDir+"/machine-id"), firstboot.State(varDir).Pending()
			if keepsData != c.keepsData || len(id) != len(ownID) || (id == ownID) != c.sameID || first != c.first {
				t.Errorf("the data stays: %t; the ID is %q; a first boot: %t\n%s", keepsData, id, first, i.Read("/log"))
			}
		})
	}
}

func TestStateInUseOrDamagedIsNotMountedAgain(t *testing.T) {
	i := newInitramfs(t)
	refuses := func(err error, want string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) || i.writable > 0 {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	refuses(RequestRescue(), "no STATE partition")
	i.Symlink(handover.Device, stateLink)
	refuses(MountNode(), "in use as /var")
	i.Write("/var/"+changesDir+"/"+offSwitch, "")
	refuses(RequestRescue(), "turns it off")
	i.Remove("/var/" + changesDir)
	require.NoError(t, RequestRescue())
	if !i.Has("/var/" + requestFile) {
		t.Error("the request is not stored")
	}

	i.Write(lost, "")
	refuses(RequestRescue(), "STATE is not in use")
	refuses(MountNode(), "encrypted and locked")
	i.Remove(stateLink)
	i.Symlink(statePath, stateLink)
	i.format(i.partition)
	i.markErrors()
	refuses(MountNode(), "has errors")
}
