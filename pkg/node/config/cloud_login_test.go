package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// accounts lists each user as NAME(GROUPS) with its keys and its password hash, and the sudo rules.
func accounts(c *Config) string {
	var all []string
	for _, u := range c.Passwd.Users {
		text := u.Name + strings.NewReplacer("[", "(", "]", ")").Replace(fmt.Sprint(u.Groups)) + strings.Repeat(" key", len(u.SSHAuthorizedKeys))
		switch {
		case u.PasswordHash == nil:
		case strings.Contains(*u.PasswordHash, "$y$"):
			text += " " + strings.Split(*u.PasswordHash, "$")[0] + "yescrypt"
		default:
			text += " " + *u.PasswordHash
		}
		all = append(all, text)
	}
	for path, rules := range c.Appended {
		if strings.HasPrefix(path, "/etc/sudoers.d/") {
			all = append(all, "sudo: "+strings.TrimSpace(string(rules)))
		}
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

func TestWhoACloudConfigAdmits(t *testing.T) {
	const key, rights = "ssh_authorized_keys: [" + publicKey + "]", "(adm docker systemd-journal wheel)"
	options := serving(map[string]string{"me.keys": publicKey, "+sshkeys": publicKey + " lp"})
	for text, want := range map[string]string{
		key:                           "core() key",
		key + "\ndisable_root: true":  "core() key",
		key + "\ndisable_root: false": "core() key, root() key",
		key + "\nuser: me":            "me" + rights + " key",
		key + "\nuser: root":          "root() key",
		key + "\nuser: core":          "core() key",

		"system_info: {default_user: {name: me}}":  "me" + rights,
		"user: {name: me, sudo: false}":            "me()",
		"user: {name: me, groups: [a]}":            "me(a wheel)",
		"user: {name: me, sudo: ALL=/bin/ls}":      "me(), sudo: me ALL=/bin/ls",
		"users: [default, a]":                      "a()",
		"users: [{" + key + "}]":                   "core() key",
		"users: [{name: default, " + key + "}]":    "core() key",
		"users: [{" + key + ", name: a}]":          "a() key",
		"users: [{name: a, groups: 'b, c, b'}]":    "a(b c)",
		"groups: [b, {wheel: [a]}]":                "a(wheel)",
		"ssh_import_id: ['gh:me', me]":             "core() key key",
		"users: [{name: a, ssh-import-id: gh:me}]": "a() key",

		"users: [{name: a, coreos_ssh_import_github: me}]": "a() key",

		"password: $6$a$b": "core() $6$a$b",
		"password: secret": "core() yescrypt",
		"users: [{name: a, plain_text_passwd: $6$a$b}]":              "a() !yescrypt",
		`chpasswd: {list: "root:$6$a$b\n\ncore:secret\nb:$6$a$b"}`:   "core() yescrypt, root() $6$a$b",
		"users: [a]\nchpasswd: {list: ['a:$6$a$b', 'b:$6$a$b']}":     "a() $6$a$b",
		"chpasswd: {users: [{name: core, password: $6$a$b}]}":        "core() $6$a$b",
		"chpasswd: {users: [{name: absent, password: $6$a$b}]}":      "",
		"chpasswd: {users: [{name: root, password: a, type: text}]}": "root() yescrypt",
	} {
		if got := accounts(load(t, "#cloud-config\n"+text, options, "")); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestLoginsThatACloudConfigCannotHave(t *testing.T) {
	for text, refusal := range map[string]string{
		"chpasswd: {list: ['root:R']}":                            "random passwords",
		"chpasswd: {list: ['root:RANDOM']}":                       "random passwords",
		"chpasswd: {list: ['root:']}":                             "USER:PASSWORD",
		"chpasswd: {list: [root]}":                                "USER:PASSWORD",
		"chpasswd: {users: [{name: root, type: RANDOM}]}":         "random passwords",
		"chpasswd: {users: [{name: root}]}":                       "password",
		"chpasswd: {users: [{name: root, password: a, type: b}]}": "expected hash or text",
		"password: " + strings.Repeat("a", 5000):                  "may be plain text",
		"users: [{name: a, lock_paswd: true}]":                    "lock_paswd",
		"ssh_import_id: ['other:me']":                             "expected gh:USER",
		"ssh_import_id: ['gh:absent']":                            "does not exist",
		"ssh_import_id: ['gh:empty']":                             "publishes no SSH key",
	} {
		load(t, "#cloud-config\n"+text, serving(map[string]string{"empty.keys": "\n"}), refusal)
	}
}

func TestWhomACloudConfigTrusts(t *testing.T) {
	const bundle = "/etc/ssl/certs/ca-certificates.crt"
	for text, empties := range map[string]bool{"ca_certs: {remove_defaults: true}": true, "ca_certs: {remove_defaults: false}": false} {
		if _, replaced := load(t, "#cloud-config\n"+text, Options{}, "").Contents[bundle]; replaced != empties {
			t.Errorf("%s replaces the bundle: %t", text, replaced)
		}
	}
	load(t, "#cloud-config\nca_certs: {trusted: [none]}", Options{}, "no certificate")
	load(t, "#cloud-config\ndisable_ec2_metadata: true", Options{}, "blackhole")

	files := load(t, "#cloud-config\nssh_keys: {ed25519_private: secret, ed25519_public: a, rsa_private: b}", Options{}, "").Storage.Files
	if len(files) != 1 || files[0].Path != hostKeyDir+"/ssh_host_ed25519_key" || *files[0].Mode != 0o600 {
		t.Errorf("the host keys are %+v", files)
	}
}
