//go:build full

package secureboot_test

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

// TestKeysOf030 signs with the boot keys that 0.3.0 has made, and rotates them.
func TestKeysOf030(t *testing.T) {
	dir := t.TempDir()
	output := strings.Fields(run(t, "../../../scripts/released", "binary", "0.3.0"))
	released := func(args ...string) {
		run(t, filepath.Join(output[len(output)-1], "corebox"), append([]string{"updatectl", "secure-boot"}, args...)...)
	}
	released("keygen", "--no-passphrase", "--boot-keys", dir+"/first")
	keys, err := secureboot.Open(dir+"/first", secureboot.Access{})
	require.NoError(t, err)
	o := owner{keys, t, dir + "/first"}
	signed, err := o.SignUKI(newRelease(t).UKI, secureboot.SignOptions{})
	require.NoError(t, err)
	require.NoError(t, o.sbverify(signed))
	own := o.firmware().DB.OwnAuthorities()
	if len(own) != 1 || !bytes.Equal(o.firmware().Authority(disktest.Section(signed)), own[0]) {
		t.Error("the db key is not recognised as the owner's")
	}
	_, err = keys.Rotate(dir+"/second", secureboot.KeyOptions{})
	require.NoError(t, err)
}
