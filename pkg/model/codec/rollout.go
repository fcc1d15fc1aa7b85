package codec

import (
	"strconv"
	"strings"
	"time"
)

// Revision is the format of rollout.Revision. A strategy that has only "parallel" is stored as that key of the revision.
// Beside any other strategy that key is 0, for which a coordinator that knows no strategies gives no node a turn.
var Revision = Format{store: storeRevision, load: loadRevision}

func storeRevision(r *object) {
	at, strategy := r.index("strategy"), r.get[object]("strategy")
	parallel := 0
	if len(strategy.members) == 1 {
		parallel = strategy.get[int]("parallel")
		r.delete("strategy")
	}
	r.insert(at, "parallel", parallel)
}

func loadRevision(r *object) {
	var strategy object
	r.move("parallel", &strategy, "parallel")
	if !r.has("strategy") {
		r.set("strategy", strategy)
	}
}

// Turn is the format of rollout.Turn. The timeout of a transaction is stored with transactionTime added, so that every
// coordinator waits for it. No revision can have so long a timeout.
var Turn = Format{store: storeTurn, load: loadTurn}

const transactionTime = 24 * time.Hour

func storeTurn(turn *object) {
	if turn.take[bool]("transaction") {
		turn.set("timeout", turn.get[time.Duration]("timeout")+transactionTime)
	}
}

func loadTurn(turn *object) {
	turn.delete("transaction")
	if timeout := turn.get[time.Duration]("timeout"); timeout > transactionTime {
		turn.set("timeout", timeout-transactionTime)
		turn.set("transaction", true)
	}
}

// History is the format of rollout.History. It is stored as phases by number, where the revision in "written" has the phase "writing".
var History = Format{store: storeHistory, load: loadHistory}

func storeHistory(h *object) {
	written := h.get[int]("written")
	h.members = h.get[object]("earlier").members
	if written != 0 {
		h.set(strconv.Itoa(written), "writing")
	}
	h.sort()
}

func loadHistory(h *object) {
	written := 0
	for _, m := range h.members {
		if number, _ := strconv.Atoi(m.key); h.get[string](m.key) == "writing" {
			written = max(written, number)
		}
	}
	h.delete(strconv.Itoa(written))
	h.set("earlier", h.clone())
	h.set("written", written)
}

// Bar is the format of project.Bar. Each list is stored as one string, with spaces between its items.
var Bar = Format{store: storeBar, load: loadBar}

func storeBar(b *object) {
	b.set("held", strings.Join(b.get[[]string]("held"), " "))
	b.set("stop", strings.Join(b.get[[]string]("stop"), " "))
}

func loadBar(b *object) {
	b.set("held", strings.Split(b.get[string]("held"), " ")) // "" is an item, for a node that has no document
	b.set("stop", strings.Fields(b.get[string]("stop")))
}
