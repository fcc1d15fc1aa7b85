package peer

import (
	"fmt"
	"net/http"
	"strconv"
)

// headFounding names the caller's history. It is absent until the caller knows that.
const headFounding = "X-Corebox-Founding"

func (n *Network) founding() uint64 {
	if n.config.Founding == nil {
		return 0
	}
	return n.config.Founding()
}

func foundingOf(r *http.Request) uint64 {
	id, _ := strconv.ParseUint(r.Header.Get(headFounding), 16, 64) // 0 when absent
	return id
}

// checkFounding refuses a caller with another history.
func (n *Network) checkFounding(theirs uint64) error {
	if ours := n.founding(); ours != 0 && theirs != 0 && ours != theirs {
		return fmt.Errorf("split brain: member %x belongs to bootstrap %x of this cluster, you to %x. Members that lost their data bootstrapped it again; "+
			"keep one side, and move the data directories of the other away", n.config.ID, ours, theirs)
	}
	return nil
}
