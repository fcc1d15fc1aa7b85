//go:build full

package become

import (
	"math/rand/v2"
	"os/exec"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// TestWheelKeepsSudoOfRelease holds that a member of wheel may still run what 0.3.0 let them run,
// whatever sudoers says.
func TestWheelKeepsSudoOfRelease(t *testing.T) {
	need.Root(t)
	build := exec.Command("../../../scripts/released", "binary", "0.3.0")
	build.Stderr = t.Output()
	dir, err := build.Output()
	if err != nil {
		t.Fatal(err)
	}
	h := startHost(t)
	h.write("etc/passwd", pairPasswd)
	h.write("etc/group", strings.Replace(pairGroup, "wheel:x:64125:boss", "wheel:x:64125:ops", 1))
	files := []string{
		"deploy ALL=(root) NOPASSWD: /usr/bin/systemctl restart web\n",
		"Defaults noexec\n",
		"Defaults log_output\n%wheel ALL=(root) NOPASSWD: /usr/bin/id\n",
		"Defaults fqdn, set_home\nCmnd_Alias EVERYTHING = ALL\n%wheel ALL=(ALL) EVERYTHING\n",
		"Defaults listpw=always\n%wheel ALL=(ALL) !ALL\nops ALL=(ALL) LOG_INPUT: /usr/bin/id\n",
		"+night ALL=(ALL) !ALL\nALL ALL=NOPASSWD: /usr/bin/id\n",
	}
	written := len(files)
	for seed := range uint64(*policies) {
		files = append(files, derive(rand.New(rand.NewPCG(seed, 0)), sudoersGrammar(), "file"))
	}
	runs := func(server string) (bool, string) {
		h.server.Store(&server)
		out, err := h.command(64124, "id").CombinedOutput()
		return err == nil, string(out)
	}
	granted := 0
	for i, rules := range files {
		h.write("etc/sudoers", rules)
		ranBefore, before := runs(strings.TrimSpace(string(dir)) + "/corebox")
		runsNow, now := runs("/proc/self/exe")
		if ranBefore {
			granted++
		}
		lacksPremise := i < written && !ranBefore
		isLost := ranBefore && !runsNow
		if lacksPremise || isLost {
			t.Errorf("%s0.3.0: %snow: %s", rules, before, now)
		}
	}
	if granted < len(files)/2 {
		t.Errorf("0.3.0 ran only %d of %d", granted, len(files))
	}
}
