package wireguard

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"strings"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// keyFile has a line with the node's ID and address, and one with its private key.
const keyFile = local.Dir + "/tunnel.key"

// key returns the private key, and makes a new one unless the file has one for this ID and address. So the key changes when the
// node replaces a certificate's key that may have leaked, and when a copy of its disk takes its place.
func (h *Host) key(address netip.Addr) (wgtypes.Key, error) {
	owner := fmt.Sprintln(h.NodeID, address)
	text, err := os.ReadFile(h.Root.Path(keyFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return wgtypes.Key{}, fmt.Errorf("cannot read the tunnel's key: %w", err)
	}
	encoded, isOwn := strings.CutPrefix(string(text), owner)
	if key, err := wgtypes.ParseKey(strings.TrimSpace(encoded)); isOwn && err == nil {
		return key, nil
	}
	key, err := wgtypes.GeneratePrivateKey()
	if err == nil {
		err = atomicfile.Write(h.Root.Path(keyFile), []byte(owner+key.String()+"\n"), 0o600)
	}
	if err != nil {
		return wgtypes.Key{}, fmt.Errorf("cannot make the tunnel's key: %w", err)
	}
	return key, nil
}
