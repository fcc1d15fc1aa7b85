//go:build full

package vm_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/scripts/update/lab"
	"github.com/corebox-os/corebox/scripts/vm"
)

// poll repeats look until its result matches a pattern.
func (v vms) poll(pattern string, look func() string) string {
	v.t.Helper()
	wanted, deadline := regexp.MustCompile(pattern), time.Now().Add(20*time.Minute)
	for {
		text := look()
		if wanted.MatchString(text) {
			return text
		}
		if time.Now().After(deadline) {
			v.t.Fatalf("never saw %q, but:\n%s", pattern, text[max(0, len(text)-4000):])
		}
		time.Sleep(time.Second)
	}
}

// consoleShows waits for a pattern in what node1 has printed since it was powered on.
func (v vms) consoleShows(pattern string) string {
	v.t.Helper()
	return v.poll(pattern, func() string {
		text, _ := os.ReadFile(filepath.Join(v.dir, "node1/console.log")) // absent until QEMU runs
		return string(text)
	})
}

// TestSecureNode follows a production node of `corebox vm up --secure` from the enrollment of its
// owner's keys until its disk is stolen, and tampered with. TestPairs has its update and fallback.
func TestSecureNode(t *testing.T) {
	t.Parallel()
	const secret, public = "known-only-to-the-owner", "known-to-everybody"
	dir, l := t.TempDir(), lab.New(t, "../../..")
	l.Production = true
	image := filepath.Join(dir, "signed.raw")
	l.AddSigned("1.0.0", lab.Files{"usr/share/corebox/news": public}, "--channel", "stable", "--disk", image)

	v := newVMs(t, filepath.Join(dir, "vm"))
	disk := filepath.Join(v.dir, "node1/disk.raw")
	config := writeConfig(t, filepath.Join(dir, "node.yaml"), "#cloud-config\nwrite_files: [{path: /etc/secret, content: "+secret+"}]\n")
	v.want("", "up", "--secure", "--image", image, "--config", config, "--offline", "--serve", l.Repository(), "--disk-size", "6", "--memory", "1024")
	unlocked := func(version string) {
		t.Helper()
		v.want(`(?s)^Secure Boot is on\nPK +corebox PK.*\nversion `+version+`: accepted.*\nSTATE is encrypted, and the TPM has unlocked it\n`+secret+`\n+`+secret+`$`, "ssh",
			"sudo updatectl secure-boot status; sudo nodectl state encryption | head -n 1; cat /etc/secret; echo; kvctl get /secret --print-value-only")
		v.want(`^running  `+version, "ssh", "sudo nodectl status")
	}
	v.want("", "ssh", "kvctl put /secret "+secret)
	unlocked("1.0.0")
	if text := v.consoleShows(""); strings.Contains(text, "encrypted and locked") {
		t.Error("one of the boots did not unlock STATE")
	}
	v.want("", "ssh", "sync")
	v.want("", "down", "--force")

	t.Run("stolen disk", func(t *testing.T) {
		if fileHas(t, disk, secret) || !fileHas(t, disk, public) {
			t.Error("the disk has the secret in clear, or the search finds nothing")
		}
		// The thief's host even enrolls the owner's keys from the disk.
		n := start(t, vm.Config{Image: disk, SecureBoot: true, TPM: true})
		n.expect(`STATE is encrypted and locked: the TPM is another one`)
	})

	tamper(t, disk, "corebox_1.0.0+3.efi")
	if err := os.Remove(filepath.Join(v.dir, "node1/console.log")); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	up := v.command(ctx, "up")
	if err := up.Start(); err != nil {
		t.Fatal(err)
	}
	text := v.consoleShows(`(?is)corebox_1\.0\.0[^\n]*(Access denied|Security violation)`)
	if strings.Contains(text, "systemd[1]") || strings.Contains(text, "init:") {
		t.Errorf("the modified image has started:\n%s", text)
	}
	cancel()
	_ = up.Wait() // the node never becomes ready
}

// tamper changes one kernel argument of a UKI on the ESP, to one that would boot just as well.
func tamper(t *testing.T, disk, name string) {
	t.Helper()
	esp, file := fmt.Sprint(disk, "@@", partitionOf(t, disk, gpt.ESP).Start), filepath.Join(t.TempDir(), "uki")
	command(t, exec.Command("mcopy", "-i", esp, "::EFI/Linux/"+name, file))
	image, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	changed := bytes.Replace(image, []byte(" panic=10 "), []byte(" panic=11 "), 1)
	if bytes.Equal(changed, image) {
		t.Fatal("the image lacks the argument")
	}
	writeConfig(t, file, string(changed))
	command(t, exec.Command("mcopy", "-o", "-i", esp, file, "::EFI/Linux/"+name))
}
