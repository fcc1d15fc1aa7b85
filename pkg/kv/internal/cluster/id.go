package cluster

import (
	"crypto/sha1"
	"encoding/binary"
	"slices"
	"strconv"
	"strings"
	"time"
)

// MemberID is etcd's: from where a member is reached and the token of its cluster, so that
// all first members find the same without a word. joined is zero for those; whoever comes
// later gets an id that nobody had before, even at an old address.
func MemberID(peerURLs []string, token string, joined time.Time) uint64 {
	seed := strings.Join(slices.Sorted(slices.Values(peerURLs)), "") + token
	if !joined.IsZero() {
		seed += strconv.FormatInt(joined.Unix(), 10)
	}
	return hash([]byte(seed))
}

// ID is that of the cluster, from its first members' ids.
func ID(members []uint64) uint64 {
	var seed []byte
	for _, id := range slices.Sorted(slices.Values(members)) {
		seed = binary.BigEndian.AppendUint64(seed, id)
	}
	return hash(seed)
}

func hash(b []byte) uint64 {
	sum := sha1.Sum(b)
	return binary.BigEndian.Uint64(sum[:8])
}
