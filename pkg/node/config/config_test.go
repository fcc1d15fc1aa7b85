package config

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/corebox-os/corebox/pkg/node/config/document"
)

const (
	butane    = "variant: fcos\nversion: 1.5.0\n"
	publicKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB"
)

// load returns a config. It must have an error with the words of refusal, or none if that is "".
func load(t *testing.T, text string, options Options, refusal string) *Config {
	t.Helper()
	var report document.Report
	c := Load("test", []byte(text), options, &report)
	if report.Failed() != (refusal != "") || !strings.Contains(fmt.Sprint(report.Errors()), refusal) {
		t.Errorf("%.300q: got %.500q, want the error %q", text, &report, refusal)
	}
	return c
}

// serving has documents by the last element of their URL.
func serving(documents map[string]string) Options {
	return Options{Fetch: func(r Request) ([]byte, error) {
		text, found := documents[r.URL[strings.LastIndex(r.URL, "/")+1:]]
		if !found {
			return nil, fs.ErrNotExist
		}
		return []byte(text), nil
	}}
}

func compressed(text string) string {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write([]byte(text)) // a buffer takes everything
	_ = w.Close()
	return out.String()
}

func TestEveryFormatAndWrapperGivesTheSameFile(t *testing.T) {
	const cloud = "#cloud-config\nwrite_files: [{path: /etc/a, content: hello, permissions: '0600'}]\n"
	for text, native := range map[string]bool{
		butane + "storage: {files: [{path: /etc/a, mode: 0600, contents: {inline: hello}}]}":                                      true,
		`{"ignition":{"version":"3.4.0"},"storage":{"files":[{"path":"/etc/a","mode":384,"contents":{"source":"data:,hello"}}]}}`: true,
		cloud: false,
		"Content-Type: multipart/mixed; boundary=b\n\n--b\n\n" + cloud + "--b--\n": false,
	} {
		for _, wrapped := range []string{text, compressed(text), base64.StdEncoding.EncodeToString([]byte(compressed(text)))} {
			c := load(t, wrapped, Options{}, "")
			if string(c.Contents["/etc/a"]) != "hello" || *c.Storage.Files[0].Mode != 0o600 || IsNative([]byte(wrapped)) != native {
				t.Errorf("%q gives %q, and is native: %t", wrapped, c.Contents, IsNative([]byte(wrapped)))
			}
		}
	}
}

func TestRefusalsSayWhere(t *testing.T) {
	for text, refusal := range map[string]string{
		"hello: world":                                       "test:1:1: unknown format",
		"variant: other\nversion: 1.0.0":                     "test:1:1: variant: not supported",
		"variant: fcos":                                      "version is missing",
		"variant: fcos\nversion: 2.0.0":                      "test:2:1: version: not supported",
		butane + "storag: {}":                                "test:3:1: storag: unknown key; did you mean storage?",
		butane + "grub: {users: [{name: a}]}":                "grub: not supported",
		butane + "storage: {files: [{path: etc/a}]}":         "storage.files.0.path: path not absolute",
		butane + "storage: {files: [{path: /a, mode: 644}]}": "644 is decimal",
		butane + "storage: {files: [{path: /a, contents: {source: 'tftp://h/a'}}]}":        "not supported: tftp URLs",
		butane + "storage: {files: [{path: /a, contents: {inline: a, source: 'data:,'}}]}": "conflicts with",
		"## template: jinja\n#cloud-config\nhostname: {{ name }}":                          "Jinja",
		compressed(strings.Repeat(" ", document.MaxSize+1)):                                "larger than",
		compressed(compressed(compressed(compressed(butane)))):                             "more than 3 layers",
	} {
		load(t, text, Options{}, refusal)
	}
}

func TestEverySourceIsHeldToItsHash(t *testing.T) {
	const content = butane
	options := serving(map[string]string{"plain": content, "packed": compressed(content), "changed": content + "#"})
	for _, hash := range []string{fmt.Sprintf("sha256-%x", sha256.Sum256([]byte(content))), fmt.Sprintf("sha512-%x", sha512.Sum512([]byte(content)))} {
		for _, place := range []string{
			"storage: {files: [{path: /a, contents: %s}]}", "storage: {files: [{path: /a, append: [%s]}]}",
			"storage: {luks: [{name: a, device: /dev/a, key_file: %s}]}",
			"ignition: {config: {merge: [%s]}}", "ignition: {config: {replace: %s}}",
		} {
			with := func(source string) string {
				return butane + fmt.Sprintf(place, "{source: https://host/"+source+", verification: {hash: "+hash+"}}")
			}
			load(t, with("plain"), options, "")
			load(t, with("packed, compression: gzip"), options, "")
			load(t, with("absent"), options, "does not exist")
			c := load(t, with("changed"), options, "does not match")
			if len(c.Contents["/a"])+len(c.Appended["/a"])+len(c.VolumeKeys) > 0 {
				t.Errorf("%s keeps what does not match", place)
			}
		}
	}
}

func TestWhatIsFetched(t *testing.T) {
	const file = "storage: {files: [{path: /a, contents: {source: https://host/a}}]}\n"
	merging := func(name string) string {
		return butane + "ignition: {config: {merge: [{source: https://host/" + name + "}]}}\n"
	}
	options := serving(map[string]string{
		"a": "remote", "child": butane + file, "loop": merging("loop"),
		"local": butane + "storage: {files: [{path: /a, contents: {local: secret}}]}",
	})
	options.Files = fstest.MapFS{"secret": {Data: []byte("secret")}}
	parent := merging("child") + "storage: {files: [{path: /a, contents: {inline: own}}, {path: /b, contents: {inline: own}}]}"
	if c := load(t, parent, options, ""); c.Partial || string(c.Contents["/a"]) != "remote" || string(c.Contents["/b"]) != "own" {
		t.Errorf("merged: %q, partial: %t", c.Contents, c.Partial)
	}
	if c := load(t, parent, Options{}, ""); !c.Partial || string(c.Contents["/a"]) != "own" {
		t.Errorf("offline: %q, partial: %t", c.Contents, c.Partial)
	}
	load(t, merging("loop"), options, "may be nested 8 deep")
	load(t, merging("local"), options, "local files are not available")
	if c := load(t, butane+"unknown: 1\n"+file, options, "unknown"); c.Contents["/a"] != nil {
		t.Error("a refused config has fetched a file")
	}
	options.OnlyConfigs = true
	if c := load(t, merging("child"), options, ""); len(c.Storage.Files) != 1 || c.Contents["/a"] != nil {
		t.Errorf("only configs: %q", c.Contents)
	}
}

func TestBundleStandsAlone(t *testing.T) {
	files := fstest.MapFS{"a": {Data: []byte("one")}, "tree/bin/run": {Data: []byte("two"), Mode: 0o700}}
	text, err := Bundle("test", []byte(butane+"storage: {files: [{path: /a, contents: {local: a}}], trees: [{local: tree, path: /opt}]}"), files)
	c := load(t, string(text), Options{}, "")
	if err != nil || string(c.Contents["/a"]) != "one" || string(c.Contents["/opt/bin/run"]) != "two" || *c.Storage.Files[1].Mode != 0o755 {
		t.Errorf("got %s, %v", text, err)
	}
	_, err = Bundle("test", []byte(butane+"storage: {files: [{path: /a, contents: {local: tree/../../a}}]}"), files)
	if err == nil || !strings.Contains(err.Error(), "outside the files directory") {
		t.Errorf("got %v", err)
	}
	if text, err := Bundle("test", []byte(butane), files); err != nil || string(text) != butane {
		t.Errorf("a config without local files became %s, %v", text, err)
	}
}

func TestWhichConfigsEncryptState(t *testing.T) {
	root := func(more string) string {
		return "storage: {luks: [{name: root, device: /dev/disk/by-partlabel/root, " + more + "}]}"
	}
	for text, want := range map[string]string{
		"boot_device: {luks: {tpm2: false}}":                                 "plain, 0 volumes",
		"boot_device: {luks: {tpm2: true}}":                                  `discards: false, key "", 0 volumes`,
		"boot_device: {luks: {tpm2: true, discard: true}}":                   `discards: true, key "", 0 volumes`,
		root("clevis: {tpm2: true}, key_file: {inline: mine}"):               `discards: false, key "mine", 0 volumes`,
		"storage: {luks: [{name: a, device: /dev/a}]}":                       "plain, 1 volumes",
		"storage: {luks: [{name: a, device: /dev/a, clevis: {tpm2: true}}]}": `discards: false, key "", 1 volumes`,
	} {
		c, got := load(t, butane+text, Options{}, ""), "plain"
		if e := c.Encryption; e != nil {
			got = fmt.Sprintf("discards: %t, key %q", e.Discard, e.RecoveryKey)
		}
		got += fmt.Sprintf(", %d volumes", len(c.Storage.Luks))
		if got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
	for text, refusal := range map[string]string{
		"boot_device: {luks: {discard: true}}":                                  "nothing would unlock",
		"boot_device: {luks: {threshold: 1}}":                                   "nothing would unlock",
		"boot_device: {luks: {tpm2: true, threshold: 2}}":                       "threshold cannot be above 1",
		"boot_device: {luks: {tpm2: true, tang: [{url: 'http://h'}]}}":          "Tang",
		"boot_device: {luks: {tpm2: true, device: /dev/a}}":                     "only the partition STATE",
		root("discard: true"):                                                   "nothing would unlock",
		root("clevis: {tpm2: true, tang: [{url: 'http://h', thumbprint: a}]}"):  "Tang",
		root("clevis: {tpm2: true}, options: [--cipher=null]"):                  "not supported for STATE",
		"storage: {luks: [{name: root, device: /dev/a, clevis: {tpm2: true}}]}": "stands for the partition STATE",
	} {
		load(t, butane+text, Options{}, refusal)
	}
}

// A filesystem that stayed in the config would be formatted.
func TestStateIsNotAmongTheFilesystems(t *testing.T) {
	const data = "{device: /dev/data, format: ext4, wipe_filesystem: true}"
	for _, text := range []string{
		"storage: {filesystems: [{device: /dev/disk/by-partlabel/root, format: ext4, wipe_filesystem: true}, " + data + "]}",
		"boot_device: {luks: {tpm2: true}}\nstorage: {filesystems: [{device: /dev/mapper/root, format: xfs, wipe_filesystem: true}, " + data + "]}",
		"storage: {disks: [{device: " + BootDisk + ", partitions: [{label: var}]}], filesystems: [{device: /dev/disk/by-partlabel/var, path: /var, format: ext4}, " + data + "]}",
	} {
		c := load(t, butane+text, Options{}, "")
		if left := c.Storage.Filesystems; len(left) != 1 || left[0].Device != "/dev/data" || c.At("storage.filesystems.0").Key != "storage.filesystems.1" {
			t.Errorf("%s leaves %+v, written at %v", text, left, c.At("storage.filesystems.0"))
		}
	}
}

func TestWhoLogsInAndWhoIsAdministrator(t *testing.T) {
	const key = "ssh_authorized_keys: [" + publicKey + "]"
	user := func(fields string) string { return butane + "passwd: {users: [{" + fields + "}]}\n" }
	file := func(path, text string) string {
		return "storage: {files: [{path: " + path + ", contents: {inline: '" + text + "'}}]}"
	}
	for text, want := range map[string]string{
		user("name: core, " + key):                                                        "core true",
		user("name: a, " + key):                                                           "a false",
		user("name: a, groups: [wheel], " + key):                                          "a true",
		user("name: a, should_exist: false, " + key):                                      "",
		user("name: a, should_exist: true, " + key):                                       "a false",
		user("name: core, ssh_authorized_keys: [none]"):                                   "",
		user("name: a, "+key) + file("/etc/sudoers.d/a", "a ALL=(ALL) NOPASSWD: ALL"):     "a true",
		user("name: a, "+key) + file("/etc/sudoers", "a ALL=(ALL) NOPASSWD: ALL"):         "a true",
		user("name: a, "+key) + file("/etc/sudoers.d/a", "a ALL=(ALL) NOPASSWD: /bin/ls"): "a false",
		user("name: a, "+key) + file("/etc/motd", "a ALL=(ALL) NOPASSWD: ALL"):            "a false",
		"#cloud-config\n" + key:                                                           "core true",
		"#cloud-config\nusers: [{name: a, sudo: 'ALL=(ALL) NOPASSWD:ALL', " + key + "}]":  "a true",
		"#cloud-config\nusers: [{name: a, sudo: false, " + key + "}]":                     "a false",
	} {
		got := ""
		for _, login := range load(t, text, Options{}, "").Logins() {
			got += fmt.Sprintf("%s %t", login.User.Name, login.Admin)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestCloudConfigLocksPasswordsByDefault(t *testing.T) {
	for lock, want := range map[string]string{"": "!$6$a$b", ", lock_passwd: true": "!$6$a$b", ", lock_passwd: false": "$6$a$b"} {
		c := load(t, "#cloud-config\nusers: [{name: a, passwd: $6$a$b"+lock+"}]", Options{}, "")
		if got := *c.Passwd.Users[0].PasswordHash; got != want {
			t.Errorf("%q gives %s, want %s", lock, got, want)
		}
	}
}
