//go:build full

package luks

import (
	"bytes"
	"crypto/aes"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/xts"
)

func TestCryptsetupOpensOurs(t *testing.T) {
	for _, o := range []Options{
		{UUID: testUUID, Label: "my data", SectorSize: 4096, Discard: true},
		{UUID: testUUID, SectorSize: 512, RandomKey: true},
	} {
		made := formatted(t, o).data
		p := newPeer(t, made)
		p.run("open --test-passphrase --key-file key disk")
		dump := p.run("luksDump disk")
		for want, present := range map[string]bool{testUUID: true, "my data": o.Label != "", discardFlag: o.Discard, "argon2id": !o.RandomKey} {
			if strings.Contains(dump, want) != present {
				t.Errorf("%q should be there: %t\n%s", want, present, dump)
			}
		}
		if !bytes.Equal(p.disk(), made) {
			t.Error("cryptsetup has repaired the header")
		}
		p.run("luksAddKey --key-file key disk other" + quickPBKDF2)
		p.run("luksKillSlot disk 0")
		p.agree("other", "other")
		if _, err := p.try("open --test-passphrase --key-file key disk"); err == nil {
			t.Error("the removed key still opens the volume")
		}
	}
}

// TestCryptsetupDecryptsOurData has cryptsetup move the data to another volume key. The
// zeros come back only if it agrees with us on the cipher, the IVs and the offset.
func TestCryptsetupDecryptsOurData(t *testing.T) {
	for _, sector := range []int{512, 4096} {
		uuid := testUUID[:24] + hex.EncodeToString(random(6)) // cryptsetup locks it for the whole host
		p := newPeer(t, formatted(t, Options{UUID: uuid, SectorSize: sector, RandomKey: true}).data)
		_, before := p.agree("key", testKey)
		p.run("reencrypt --force-offline-reencrypt --key-file key disk" + quickPBKDF2)
		_, after := p.agree("key", testKey)
		if bytes.Equal(before.Key, after.Key) {
			t.Fatal("the volume key has not changed")
		}
		cipher, err := xts.NewCipher(aes.NewCipher, after.Key)
		require.NoError(t, err)
		plain := p.disk()[after.Offset:]
		eachSector(cipher.Decrypt, plain, 0, sector)
		if !bytes.Equal(plain, make([]byte, 2*blankSize)) {
			t.Errorf("with sectors of %d bytes, the data begins with %x", sector, plain[:16])
		}
	}
}

func TestWeOpenCryptsetups(t *testing.T) {
	const argon2 = " --pbkdf-memory 2048 --pbkdf-force-iterations 4"
	for _, options := range []string{
		"--pbkdf argon2id" + argon2,
		"--pbkdf argon2i --key-size 256 --hash sha1" + argon2,
		"--hash sha512 --key-slot 11 --luks2-metadata-size 64k --offset 8192" + quickPBKDF2,
	} {
		p := newPeer(t, make([]byte, MinSize))
		p.run("luksFormat --type luks2 --sector-size 4096 --label theirs --uuid " + testUUID + " disk key " + options)
		h, c := p.agree("key", testKey)
		rest := c.Offset+c.Size == MinSize && slices.Equal(c.Options, []string{"sector_size:4096"})
		if h.Label != "theirs" || h.UUID != testUUID || h.single || !rest {
			t.Errorf("%s: label %q, UUID %s, %d bytes from %d on, %q", options, h.Label, h.UUID, c.Size, c.Offset, c.Options)
		}
		data := p.disk()
		if err := unlock(data, strings.TrimSpace(testKey)); !errors.Is(err, ErrWrongKey) {
			t.Errorf("%s: a wrong key gives %v", options, err)
		}
		clear(data[:binarySize])
		require.NoError(t, unlock(data, testKey))
	}
}

func TestVolumesThatWeCannotOpen(t *testing.T) {
	p := newPeer(t, make([]byte, MinSize))
	p.run("luksFormat --type luks2 disk key" + quickPBKDF2)
	p.run("reencrypt --init-only --force-offline-reencrypt --key-file key disk" + quickPBKDF2)
	refused(t, unlock(p.disk(), testKey), "let cryptsetup finish")
	p.run("luksFormat --type luks1 disk key" + quickPBKDF2)
	refused(t, unlock(p.disk(), testKey), "LUKS1")
}
