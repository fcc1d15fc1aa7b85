//go:build full

package vm_test

import (
	"os/exec"
	"testing"
)

// TestHTTPS repeats TestHTTPSOnOneNode of package application under the node's kernel and systemd, and adds a reboot.
// The CA runs in the guest, which reaches nothing else.
func TestHTTPS(t *testing.T) {
	t.Parallel()
	files := httpsFiles(t)
	n := booted(t, nil, nil)
	n.pipe(files, "tar -x")
	for _, step := range []string{"prepare", "first_deploys", "changes"} {
		t.Log(n.run("sudo sh https.sh " + step))
	}
	n.powerCycle() // the CA does not come back, so the certificate is the stored one, and may have expired
	n.prints(awaiting("curl -sfk https://shop.test"), "s2 for 127.0.0.1")
}

// httpsFiles returns an archive with https.sh, and the images and the keys that it needs.
func httpsFiles(t *testing.T) []byte {
	dir := t.TempDir()
	command(t, exec.Command("sh", "../../../pkg/app/helper/testdata/https-images.sh", dir, "127.0.0.1"))
	command(t, exec.Command("sh", "../application/testdata/image.sh", dir+"/pebble.tar", dir+"/pebble", "/usr/bin/pebble"))
	command(t, exec.Command("cp", "testdata/https.sh", dir))
	return []byte(command(t, exec.Command("tar", "-C", dir, "-c", "caddy.tar", "site.tar", "pebble.tar", "acme.crt", "acme.key", "https.sh")))
}
