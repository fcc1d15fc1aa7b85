package boot

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/disk/verity"
)

func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestRescueParameter(t *testing.T) {
	for words, want := range map[string]bool{"": false, "corebox.rescue": true, "corebox.rescue=1": true, "corebox.rescue corebox.rescue=0": false, "rescue": false} {
		if got, err := ParseOptions("roothash=" + hash + " " + words); err != nil || got.Rescue != want {
			t.Errorf("%q: %v, %v", words, got.Rescue, err)
		}
	}
}

func TestOpensConsole(t *testing.T) {
	for reason, want := range map[rescueReason]bool{noRescue: false, rescueChosen: true, rescueRequested: true, rescueFailures: false} {
		if reason.opensConsole(true) != want || reason.opensConsole(false) {
			t.Errorf("%q: %v if allowed, %v if not", reason, reason.opensConsole(true), reason.opensConsole(false))
		}
	}
}

// Each letter of a history is a boot that does not finish: of slot a or b, or in capitals with
// the kernel parameter. A dot finishes the boot before it.
func TestDecideRescue(t *testing.T) {
	letters := map[rescueReason]string{noRescue: "-", rescueChosen: "C", rescueRequested: "R", rescueFailures: "F"}
	for name, test := range map[string]struct {
		file          string
		history, want string
	}{
		"good boots":                  {"", "a.a.a.a.a.", "-----"},
		"every fourth boot":           {"", "aaaaaaaa", "---F---F"},
		"a good boot in between":      {"", "aaa.aaa", "------"},
		"the other slot comes first":  {"", "aaabbbb", "------F"},
		"chosen, which is not failed": {"", "aaAaaa", "--C---"},
		"requested, once":             {requestFile, "aa", "R-"},
		"first boot":                  {"lib/corebox/first-boot", "aaaaA", "----C"},
		"turned off":                  {changesDir + "/" + offSwitch, "aaaaaA", "------"},
		"turned off by an import":     {importsDir + "/" + offSwitch, "A", "-"},
		"a damaged count":             {attemptsFile, "aaaa", "---F"},
	} {
		dir := t.TempDir()
		writeFiles(t, dir, map[string]string{"lib/corebox/machine-id": ""})
		if test.file != "" {
			writeFiles(t, dir, map[string]string{test.file: "99"})
		}
		got := ""
		for _, letter := range []byte(test.history) {
			if letter == '.' {
				if err := os.Remove(filepath.Join(dir, attemptsFile)); err != nil {
					t.Fatal(err)
				}
				continue
			}
			b := &boot{console: new(console), options: Options{Root: verity.Hash{letter | ' '}, Rescue: letter < 'a'}}
			b.decideRescue(dir)
			got += letters[b.rescue]
			if off := strings.HasSuffix(test.file, offSwitch); b.rescueAllowed == off {
				t.Errorf("%s: rescueAllowed is %v", name, b.rescueAllowed)
			}
		}
		if got != test.want {
			t.Errorf("%s: %s, want %s", name, got, test.want)
		}
	}
}

func TestKeyFiles(t *testing.T) {
	users := account.ParseTable("core:x:1000:1000::/var/home/core:/bin/sh\nops:x:1001:1001::/home/ops:/bin/sh\n" +
		"guest:x:1002:1002::/home/guest:/bin/sh\naway:x:1003:1003::/home/../tmp:/bin/sh\nshort:x\n")
	own := changesDir + "/ssh/authorized_keys.d/"
	for groups, want := range map[string][]string{
		"wheel:x:27:core\n":                    {own + "core", "home/core/.ssh/authorized_keys"},
		"wheel:x:27:\nsudo:x:28:ops,deleted\n": {own + "ops", "home/ops/.ssh/authorized_keys"},
		"wheel:x:27:away,short\n":              {own + "away"},
		"users:x:100:guest,core\nwheel:x\n":    nil,
	} {
		if got := keyFiles(users, account.ParseTable(groups)); !slices.Equal(got, want) {
			t.Errorf("%q: %q, want %q", groups, got, want)
		}
	}
}

func TestSalvage(t *testing.T) {
	from := t.TempDir()
	writeFiles(t, from, map[string]string{
		"lib/corebox/machine-id":                  "id",
		"lib/corebox/ssh/key":                     "host key",
		"home/core/.ssh/authorized_keys":          "core's key",
		"home/guest/.ssh/authorized_keys":         "guest's key",
		changesDir + "/systemd/network/a.network": "static",
		changesDir + "/ssh/sshd_config":           "Port 1",
	})
	for _, keys := range []bool{true, false} {
		to := t.TempDir()
		s := salvage{from: from, to: to, defaults: "../../rootfs/etc", network: to + "/network", hostname: true, keys: keys}
		if err := s.run(); err != nil {
			t.Fatal(err)
		}
		want := map[string]string{"lib/corebox/machine-id": "id", "lib/corebox/ssh/key": "host key", "network/a.network": "static",
			importsDir + "/ssh/sshd_config": "", importsDir + "/ssh/authorized_keys.d/core": ""}
		if keys {
			want[importsDir+"/ssh/authorized_keys.d/core"] = "core's key\n"
		}
		for name, text := range want {
			if got, _ := os.ReadFile(filepath.Join(to, name)); string(got) != text {
				t.Errorf("keys=%v: %s holds %q, want %q", keys, name, got, text)
			}
		}
		if info, err := os.Stat(to + "/lib/corebox/ssh/key"); err != nil || info.Mode() != 0o600 {
			t.Errorf("the host key: %v, %v", info, err)
		}
	}
}
