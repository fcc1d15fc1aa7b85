package fence

import (
	"github.com/google/nftables"

	"github.com/corebox-os/corebox/pkg/base/nft"
)

// While a floating address has no server behind it, the node drops the SYNs that are sent to it. A
// client then repeats its SYN until the next holder is ready. A closed port would refuse it.

func (f *floating) table() nft.Writer {
	return nft.NewWriter(new(nftables.Conn), nftables.TableFamilyINet, "corebox-lock-"+f.lock.Name)
}

// delayConnections leaves established connections alone.
func (f *floating) delayConnections() {
	if len(f.lock.Addresses) == 0 {
		return
	}
	w := f.table()
	w.Reset()
	chain := w.Filter("delay", nftables.ChainHookPrerouting, nftables.ChainPriorityRaw)
	for _, address := range f.lock.Addresses {
		w.Rule(chain, nft.To(address), nft.OpensTCP(), nft.Drop())
	}
	f.complain("cannot delay new connections", w.Conn.Flush())
}

func (f *floating) admitConnections() {
	if len(f.lock.Addresses) == 0 {
		return
	}
	w := f.table()
	w.Delete()
	f.complain("cannot admit new connections", w.Conn.Flush())
}
