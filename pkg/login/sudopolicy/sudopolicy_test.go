package sudopolicy

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// applets/system/become also compares decisions about commands with those of the original sudo.

var core = Caller{Person: Person{User: account.User{Name: "core", UID: 1000}, Groups: []account.Group{{Name: "wheel", GID: 27}}}}

func TestIsUnrestricted(t *testing.T) {
	for text, want := range map[string]bool{
		"":                                                   true,
		"ops ALL=(ALL) !ALL":                                 true,
		"core ALL=(www) /usr/bin/id":                         true,
		"core ALL=NOPASSWD: /usr/bin/id":                     true,
		"core ALL=!ALL\nALL ALL=NOPASSWD:ALL":                true,
		"core ALL=(ALL) !ALL":                                false,
		"#1000 ALL=!/usr/bin/sh":                             false,
		"%wheel ALL=(ALL) ALL":                               true,
		"core ALL=(ALL) ALL":                                 true,
		"core ALL=/usr/bin/reboot":                           true,
		"core ALL=(ALL) ALL, !/usr/bin/sh":                   false,
		"core ALL=(ALL) NOEXEC: ALL":                         false,
		"Defaults log_output\nALL ALL=NOPASSWD: /usr/bin/id": true,
		"Defaults noexec":                                    true,
		"Defaults:core noexec":                               false,
		"@include sudoers\ncore ALL=(ALL) !ALL":              false,
		"Cmnd_Alias A=ALL,!/usr/bin/sh\ncore ALL=NOPASSWD:A": false,
		"@include sudoers":                                   true, // a cycle
	} {
		policy := Load(Source{Root: fstest.MapFS{"etc/sudoers": {Data: []byte(text)}}, Group: "wheel"})
		if got := policy.IsUnrestricted(core); got != want {
			t.Errorf("%q: %t", text, got)
		}
	}
}

func TestOnlyOperatorsAreSpared(t *testing.T) {
	guest := Caller{Person: Person{User: account.User{Name: "guest", UID: 1001}}}
	for _, text := range []string{"ALL ALL=(ALL) ALL", "Defaults noexec\nALL ALL=(ALL) NOPASSWD: ALL"} {
		policy := Load(Source{File: "sudoers", Text: text, Group: "wheel"})
		for _, caller := range []Caller{core, guest} {
			_, err := policy.Decide(Request{Caller: caller, Command: Command{Path: "/a"}})
			if (err == nil) != (caller.Name == "core") {
				t.Errorf("%q, %s: %v", text, caller.Name, err)
			}
		}
	}
}

func TestDigestNeedsPathOfRoot(t *testing.T) {
	link := func(target string) *fstest.MapFile {
		return &fstest.MapFile{Mode: fs.ModeSymlink | 0o777, Data: []byte(target)}
	}
	files := fstest.MapFS{
		"bin/own": {Mode: 0o755}, "bin/shared": {Mode: 0o775}, "bin/foreign": {Sys: &syscall.Stat_t{Uid: 1000}},
		"tmp": {Mode: fs.ModeDir | 0o777}, "tmp/own": {Mode: 0o755}, "tmp/link": link("../bin/own"),
		"bin/link": link("../bin/own"), "bin/out": link("../tmp/own"), "bin/detour": link("../tmp/link"),
		"bin/near": link("shared"), "shared": {Mode: 0o755},
	}
	for _, text := range []string{
		"core ALL=(ALL) NOPASSWD: KNOWN",
		"core ALL=(ALL) ALL\nDefaults!KNOWN !authenticate",
		"core ALL=(ALL) NOPASSWD: ALL\nDefaults!ALL,!KNOWN authenticate",
	} {
		policy := Load(Source{File: "sudoers", Text: fmt.Sprintf("Cmnd_Alias KNOWN = sha256:%x ALL\n%s", sha256.Sum256(nil), text)})
		for name, runs := range map[string]bool{
			"/bin/own": true, "/bin/link": true,
			"/bin/shared": false, "/bin/foreign": false, "/tmp/own": false, "/tmp/link": false, "/bin/out": false, "/bin/detour": false, "/bin/near": false,
		} {
			_, err := policy.Decide(Request{Caller: core, Command: Command{Files: files, Path: name}})
			if (err == nil) != runs || err != nil && !strings.Contains(err.Error(), "must belong to root") {
				t.Errorf("%q, %s: %v", text, name, err)
			}
		}
	}
}

// The caller could point a link elsewhere between the decision and the start of the command.
func TestDefaultsRunThePathThatTheyName(t *testing.T) {
	need.Root(t)
	dir := t.TempDir()
	for _, err := range []error{
		os.Mkdir(dir+"/bin", 0o755), os.WriteFile(dir+"/bin/id", nil, 0o755),
		os.Mkdir(dir+"/home", 0o755), os.Symlink("../bin/id", dir+"/home/id"), os.Chown(dir+"/home", 1000, 1000),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct{ text, called string }{
		{"core ALL=(ALL) ALL\nDefaults!/bin/id !authenticate", "/home/id"},
		{"core ALL=(ALL) NOPASSWD: /bin/id\nDefaults!/home/id umask=077", "/bin/id"},
	} {
		policy := Load(Source{File: "sudoers", Text: test.text})
		grant, err := policy.Decide(Request{Caller: core, Command: Command{Files: os.DirFS(dir), Path: test.called}})
		if err != nil || grant.Path != "/bin/id" {
			t.Errorf("%q runs %q: %v", test.text, grant.Path, err)
		}
	}
}

func TestWhichFilesCount(t *testing.T) {
	rule := []byte("core ALL=NOPASSWD:ALL")
	for name, test := range map[string]struct {
		file             fstest.MapFile
		counts, isWarned bool
	}{
		"plain":     {fstest.MapFile{Data: rule, Mode: 0o440}, true, false},
		"cr":        {fstest.MapFile{Data: append([]byte("# why\r"), rule...)}, false, true},
		"readable":  {fstest.MapFile{Data: rule, Mode: 0o440, Sys: &syscall.Stat_t{Gid: 5}}, true, false},
		"old.bak":   {fstest.MapFile{Data: rule}, false, false},
		"open":      {fstest.MapFile{Data: rule, Mode: 0o666}, false, true},
		"shared":    {fstest.MapFile{Data: rule, Mode: 0o660, Sys: &syscall.Stat_t{Gid: 5}}, false, true},
		"foreign":   {fstest.MapFile{Data: rule, Sys: &syscall.Stat_t{Uid: 64999}}, false, true},
		"directory": {fstest.MapFile{Mode: fs.ModeDir}, false, false},
	} {
		policy := Load(Source{Root: fstest.MapFS{"etc/sudoers.d/" + name: &test.file}})
		if policy.IsUnrestricted(core) != test.counts || (len(policy.Problems) > 0) != test.isWarned {
			t.Errorf("%s: %v", name, policy.Problems)
		}
	}
}

// FuzzLoad holds that no text crashes or hangs, or undoes a later refusal.
func FuzzLoad(f *testing.F) {
	f.Add("User_Alias A = a, !B : B = A\nDefaults:A env_keep += \"A B\"\nA ::1 = (ALL:#0) CWD=* NOPASSWD: ^/a$ ^b$, \\\n !/c d\\,e # f")
	f.Fuzz(func(t *testing.T, text string) {
		policy := Load(Source{Group: "wheel", Root: fstest.MapFS{
			"etc/sudoers.d/a": {Data: []byte(text)}, "etc/sudoers.d/b": {Data: []byte("ALL ALL=(ALL) !ALL")},
		}})
		request := Request{Caller: core, Command: Command{Files: fstest.MapFS{}, Path: "/a"}}
		if _, err := policy.Decide(request); err == nil || strings.TrimSpace(policy.List(core)) == "" {
			t.Error("the last rule was lost")
		}
	})
}
