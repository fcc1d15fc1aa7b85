package provision

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/encryption"
	"github.com/corebox-os/corebox/pkg/node/source"
)

const keyCredential = handover.SystemCredentials + "/ssh.authorized_keys.core"

func TestWhichStatesAreKeptOnceEncrypted(t *testing.T) {
	for name, c := range map[string]struct {
		data      source.Data
		err       error
		reachable bool
		kept      bool
	}{
		"nothing":                {},
		"white space":            {data: source.Data{Config: []byte("\n")}},
		"a source that failed":   {data: source.Data{Config: []byte("half")}, err: errors.New("timeout")},
		"a config":               {data: source.Data{Config: []byte("config")}, kept: true},
		"vendor data":            {data: source.Data{Vendor: []byte("config")}, kept: true},
		"the platform's keys":    {data: source.Data{Keys: []string{publicKey}}, kept: true},
		"a key in a credential":  {reachable: true, kept: true},
		"that, and a bad source": {err: errors.New("timeout"), reachable: true, kept: true},
	} {
		n, f := withNewVolume(t)
		if c.reachable {
			n.write(keyCredential, publicKey)
		}
		_, err := (&boot{Node: &n.Node}).findTrusted(func() (source.Data, error) { return c.data, c.err })
		if kept := len(f.steps) > 0; kept != c.kept || n.exists(pinFile) != c.kept || !errors.Is(err, c.err) {
			t.Errorf("with %s: the steps are %q, %v", name, f.steps, err)
		}
	}
}

func TestWhichStatesTakeAConfig(t *testing.T) {
	timeout, full := errors.New("timeout"), errors.New("disk full")
	first, another := source.Data{Config: []byte("first")}, source.Data{Config: []byte("another")}
	for name, c := range map[string]struct {
		marks              []string
		pinned             bool
		data               source.Data
		source, disk, want error
	}{
		"plain":                         {data: another},
		"new":                           {marks: []string{handover.UnlockedFile, handover.NewFile}, data: another},
		"new, and it cannot be kept":    {marks: []string{handover.UnlockedFile, handover.NewFile}, data: first, disk: full, want: full},
		"unlocked, with its own config": {marks: []string{handover.UnlockedFile}, pinned: true, data: first},
		"unlocked, with another":        {marks: []string{handover.UnlockedFile}, pinned: true, data: another, want: errUnsigned},
		"unlocked, without a response":  {marks: []string{handover.UnlockedFile}, pinned: true, source: timeout, want: timeout},
		"unlocked, without a pin":       {marks: []string{handover.UnlockedFile}, source: timeout, want: errUnsigned},
	} {
		n, f := withTPM(t, c.marks...)
		f.refusal = c.disk
		if c.pinned {
			n.write(pinFile, digestOf(first))
		}
		_, err := (&boot{Node: &n.Node}).findTrusted(func() (source.Data, error) { return c.data, c.source })
		if !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestWhichStatesMayBeGivenUp(t *testing.T) {
	withKeys := source.Data{Keys: []string{publicKey}}
	for name, c := range map[string]struct {
		data    source.Data
		prepare func(*testNode, *boot)
		refusal string
	}{
		"the platform has a key": {withKeys, func(*testNode, *boot) {}, ""},
		"a credential has a key": {source.Data{}, func(n *testNode, _ *boot) { n.write(keyCredential, publicKey) }, ""},
		"nobody has a key":       {source.Data{}, func(*testNode, *boot) {}, "no administrator"},
		"it was used":            {withKeys, func(_ *testNode, b *boot) { b.used = true }, "that erases it"},
		"a live node":            {withKeys, func(n *testNode, _ *boot) { n.must(os.Remove(n.path(stateDevice))) }, "no STATE partition"},
		"another root directory": {withKeys, func(n *testNode, _ *boot) { n.encrypter = nil }, "no STATE partition"},
	} {
		n, _ := withTPM(t)
		b := &boot{Node: &n.Node}
		c.prepare(n, b)
		err := b.mayEncrypt(new(config.Config), c.data)
		if (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestWhichStatesCountAsUsed(t *testing.T) {
	const hostKey, rootKeys = "/var/lib/corebox/ssh/ssh_host_ed25519_key", "/var/root/.ssh/authorized_keys"
	for name, c := range map[string]struct {
		files, admitted, keys []string
		failed, used          bool // failed: a boot of this release has gone on without its config
	}{
		"fresh":                         {},
		"a key, and sshd has never run": {files: []string{keyCredential}},
		"sshd has run, without keys":    {files: []string{hostKey}, failed: true},
		"sshd has run with root's keys": {files: []string{hostKey, rootKeys}, used: true},
		"the config's owner got in":     {admitted: []string{"core"}, failed: true, used: true},
		"the same, and sshd has run":    {files: []string{hostKey}, admitted: []string{"core"}, failed: true, used: true},
		"the platform's keys got in":    {keys: []string{publicKey}, failed: true, used: true},
		"a credential's key got in":     {files: []string{keyCredential}, failed: true, used: true},
	} {
		n, _ := withTPM(t, c.files...)
		n.must(os.MkdirAll(n.path(stateDir), 0o700))
		if c.failed {
			(&boot{Node: &n.Node, admitted: c.admitted}).noteUse(source.Data{Keys: c.keys})
		}
		if got := n.hadLogins(); got != c.used {
			t.Errorf("%s: used is %t", name, got)
		}
	}
}

// The header is unsigned, so what it offers must not reach a node that has its data.
func TestWhichBootsTakeTheKeysOfTheHeader(t *testing.T) {
	for marks, takes := range map[string]bool{"": false, stateLost: true, stateLost + " " + handover.UnlockedFile: false} {
		n, _ := withTPM(t, strings.Fields(marks)...)
		n.write(handover.AccessDir+"/"+handover.AccessEtc+"/ssh/authorized_keys.d/core", publicKey)
		if keys := n.headerKeys(); (len(keys) > 0) != takes {
			t.Errorf("with %q: got %q", marks, keys)
		}
	}
}

func TestOnlyAdministratorsReachALockedNode(t *testing.T) {
	text := butane + "passwd: {users: [{name: guest, ssh_authorized_keys: [" + publicKey + " guest]}, {name: core, ssh_authorized_keys: [" + publicKey + "]}]}"
	if got := adminKeys(config.Load("f", []byte(text), config.Options{}, new(document.Report))); got != publicKey+"\n" {
		t.Errorf("the keys are %q", got)
	}
}

func TestDiscardsReachTheRequestAndTheSeed(t *testing.T) {
	text := butane + strings.Replace(byTPM, "true", "true, discard: true", 1) + withAdmin
	n, f := withTPM(t)
	n.must(n.boot(text))
	f.expect(t, "request true")

	n, f = withNewVolume(t)
	n.must(n.boot(text))
	if !strings.Contains(f.seed, `"discard":true`) {
		t.Errorf("a reset would use the config %s", f.seed)
	}
	n.must(n.Reset(false))
	if !strings.Contains(n.commands.String(), "reboot.target") {
		t.Error("the node goes on without its keys")
	}
}

// One key that is refused would leave a node that is reset without its config.
func TestSeedHasOnlyValidKeys(t *testing.T) {
	var report document.Report
	c := config.Load("f", seedFor(encryption.Access{Keys: "not a key\n" + publicKey + "\n"}, false), config.Options{}, &report)
	if report.Failed() || len(c.Passwd.Users[0].SSHAuthorizedKeys) != 1 {
		t.Errorf("got %+v\n%s", c.Passwd, &report)
	}
}
