package peer

import (
	"net/http"
	"strconv"
)

// headApplied has the caller's applied index. It is absent if the caller knows that it has moved.
const headApplied = "X-Corebox-Applied"

func (n *Network) stateProgress(header http.Header) {
	if n.config.Progress == nil {
		return
	}
	applied, settled := n.config.Progress()
	if settled {
		header.Set(headApplied, strconv.FormatUint(applied, 10))
	}
}

// isBehind reports whether this member knows better than the caller where the caller's member listens.
// If that is elsewhere, the caller is a copy that another has superseded, and must not get a vote.
func (n *Network) isBehind(r *http.Request) bool {
	theirs, err := strconv.ParseUint(r.Header.Get(headApplied), 10, 64)
	if err != nil || n.config.Progress == nil {
		return false
	}
	ours, _ := n.config.Progress()
	return theirs < ours
}
