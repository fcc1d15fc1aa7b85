package wireguard

import (
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
)

// longestSilence is more than a peer without noded takes to acknowledge a poke, which is pokeInterval and ten seconds.
const longestSilence = 20 * time.Second

// A silence finds the peers to recreate. WireGuard rejects a handshake whose time is before that of the peer's last one, and
// forgets that time only with the peer. So two nodes whose clocks have stepped back would never connect again.
type silence map[wgtypes.Key]heard

type heard struct {
	received int64
	at       time.Time // by the monotonic clock
}

// overdue returns the peers from which nothing has arrived for too long. It names a peer at most once in longestSilence.
func (s *silence) overdue(peers []wgtypes.Peer, now time.Time) (keys []wgtypes.Key) {
	next := silence{}
	for _, p := range peers {
		last, isKnown := (*s)[p.PublicKey]
		switch {
		case !isKnown || p.ReceiveBytes != last.received:
			last = heard{p.ReceiveBytes, now}
		case now.Sub(last.at) > longestSilence:
			last, keys = heard{0, now}, append(keys, p.PublicKey)
		}
		next[p.PublicKey] = last
	}
	*s = next
	return keys
}
