//go:build !client

package source

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A node of `nodectl install` has a seed that hides the hoster's sources, because those were written for the old
// system and may list keys that the owner has revoked. A rescue boot takes from them only the keys that are NEW:
// the seed has the fingerprints of those that they listed at the installation.

// hosterKeysFile is the file of the seed with those fingerprints.
const hosterKeysFile = "hoster-keys"

// RecordHosterKeys is for the live system of `nodectl install`. It gives add the file for the seed.
func (h Host) RecordHosterKeys(ctx context.Context, add func(name string, data []byte)) error {
	seed, err := h.Drives()
	if err != nil {
		return err
	}
	keys, isComplete, err := h.hosterKeys(ctx, seed)
	if err != nil {
		return err
	}
	if !isComplete {
		return errors.New("cannot read a config that the user data includes")
	}
	add(hosterKeysFile, []byte("# The SSH keys that the hoster listed at the installation.\n"+strings.Join(lists.Map(keys, fingerprint), "\n")))
	return nil
}

// hosterKeys reads the source that a seed hides.
func (h Host) hosterKeys(ctx context.Context, seed Data) (keys []string, isComplete bool, err error) {
	if seed.hiddenDrive == nil {
		return nil, false, errors.New("the installer's settings are missing")
	}
	h.Drives = seed.hiddenDrive
	data, err := h.find(ctx)
	keys, isComplete = h.adminKeysIn(ctx, data)
	return keys, isComplete, err
}

// rescueKeys is AdminKeys for a node with such a seed, which has the keys of the installation.
func (h Host) rescueKeys(ctx context.Context, seed Data) (keys []string, err error) {
	installed, _ := h.adminKeysIn(ctx, seed)
	if !h.hasKeysOfState() {
		keys = installed
	}
	if seed.hosterKeys == nil {
		return keys, errors.New("the hoster's user data is not read, because the installation has not recorded which of its keys are old")
	}
	old := slices.Concat(Lines(string(seed.hosterKeys)), lists.Map(installed, fingerprint))
	offered, _, err := h.hosterKeys(ctx, seed)
	for _, key := range offered {
		if !slices.Contains(old, fingerprint(key)) {
			keys = append(keys, key)
		}
	}
	return keys, err
}

// hasKeysOfState reports whether this boot runs without STATE, and init has copied the present keys from it.
func (h Host) hasKeysOfState() bool {
	_, lostErr := fs.Stat(h.Root, "run/corebox/state-lost")
	_, keysErr := fs.Stat(h.Root, "etc/ssh/authorized_keys.d/core")
	return lostErr == nil && keysErr == nil
}

// fingerprint ignores a key's options and its comment. It returns "" for a line that is no key.
func fingerprint(line string) string {
	key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(line))
	if err != nil {
		return ""
	}
	return ssh.FingerprintSHA256(key)
}
