package gate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/kargs"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

// bootAgain boots the disk of withDisk up to the gate, and returns the command line.
func (h *host) bootAgain(n *Node) string {
	image := filepath.Join(h.root, "disk")
	f, err := os.OpenFile(image, os.O_RDWR, 0)
	require.NoError(h.t, err)
	started, err := disktest.BootUEFI(f, layout.MinDisk, 512)
	require.NoError(h.t, err)
	require.NoError(h.t, f.Close())
	for _, name := range []string{trialFile, blessedFile, verdictFile} {
		require.NoError(h.t, os.RemoveAll(n.path(name)))
	}
	h.write("/proc/cmdline", started.CommandLine)
	n.Disk = func() (*bootdisk.Disk, error) {
		return bootdisk.OpenBootedImage(image, started.Version, started.CommandLine)
	}
	require.NoError(h.t, n.beginArguments())
	return started.CommandLine
}

func TestKernelArguments(t *testing.T) {
	const file = kargs.Dir + "/50-config.json"
	fail := func(h *host, n Node) bool {
		h.write(verdictFile, `{"Reason": "no network"}`)
		reboot, err := n.Fail()
		require.NoError(h.t, err)
		return reboot
	}
	pass := func(h *host, n Node) {
		require.NoError(h.t, n.keepArguments())
		h.write(blessedFile, "")
	}
	for name, test := range map[string]struct {
		trial        func(*host, Node) (reboot bool)
		reboot, kept bool
		reason       string
	}{
		"healthy":   {trial: func(h *host, n Node) bool { pass(h, n); return fail(h, n) }, kept: true},
		"unhealthy": {trial: fail, reboot: true, reason: "no network"},
		"crashed":   {trial: func(*host, Node) bool { return false }, reason: "crashed"},
		"hung":      {trial: func(h *host, n Node) bool { return n.watch(h.t.Context(), time.Minute) != nil }, reboot: true, reason: "did not finish"},
		"withdrawn, then unhealthy": {reboot: true, trial: func(h *host, n Node) bool {
			require.NoError(h.t, os.Remove(n.path(file)))
			require.NoError(h.t, n.beginArguments())
			return fail(h, n)
		}},
		"STATE lost afterwards": {kept: true, trial: func(h *host, n Node) bool {
			pass(h, n)
			require.NoError(h.t, os.Remove(n.path(file)))
			h.write("/run/corebox/state-lost", "")
			return false
		}},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t)
			n := h.withDisk(absent)
			h.enable("web.service", "")
			h.write(file, `{"add": ["nosmt"]}`)
			h.write(blessedFile, "")
			require.NoError(t, n.syncArguments())
			require.NoError(t, n.end(t.Context()))
			if line := h.bootAgain(&n); !strings.Contains(line, "nosmt") {
				t.Fatalf("the trial boot has %s", line)
			}
			trial, err := n.beginTrial(t.Context())
			if err != nil || !trial.Works[unitPrefix+"web.service"] {
				t.Errorf("the gate has no baseline: %v", err)
			}
			if reboot := test.trial(h, n); reboot != test.reboot {
				t.Errorf("reboot is %v", reboot)
			}
			for range 2 {
				if line := h.bootAgain(&n); strings.Contains(line, "nosmt") != test.kept || n.triesArguments() || n.exists(trialFile) {
					t.Errorf("a later boot has %s", line)
				}
			}
			notice, _ := os.ReadFile(n.path("/run/issue.d/50-kernel-arguments.issue"))
			if !strings.Contains(string(notice), test.reason) || (len(notice) == 0) != (test.reason == "") {
				t.Errorf("the console shows %q, want %q", notice, test.reason)
			}
		})
	}
}
