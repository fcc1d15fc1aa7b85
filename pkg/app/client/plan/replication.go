package plan

import (
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// risksOfReplication says what stops when a database gets data of an earlier time, or is loaded into another version.
func risksOfReplication(f Facts) (all []Risk) {
	for _, a := range f.Arrivals {
		for _, sentence := range endsOfReplication(a, f.Replication[a.Service]) {
			all = append(all, Risk{Kind: ReplicationEnds, Service: a.Service, Detail: sentence})
		}
	}
	return all
}

// endsOfReplication returns sentences that continue the name of the service. An upgrade keeps the subscriptions.
func endsOfReplication(a Arrival, r project.Replication) (sentences []string) {
	if len(r.Slots) > 0 {
		const format = "loses its replication slots (%s), so what reads from them stops; create them again, and give each reader a new copy of the data"
		sentences = append(sentences, fmt.Sprintf(format, quoteAll(r.Slots)))
	}
	if r.HasReplicas {
		sentences = append(sentences, "has replicas that cannot follow it any more; give each a new copy of the data")
	}
	if len(r.Subscriptions) > 0 && !a.IsConverted {
		const format = "has subscriptions (%s) that miss what was published since that data, and are disabled if it comes from a dump; empty their tables, and create them again"
		sentences = append(sentences, fmt.Sprintf(format, quoteAll(r.Subscriptions)))
	}
	if r.IsReplica {
		sentences = append(sentences, "is a replica, and catches up only if its source still has the binary log since that data")
	}
	switch {
	case r.Archives && a.IsConverted:
		sentences = append(sentences, "numbers its WAL from the start again, so its archiving fails or overwrites the archive; give it an empty archive in this deploy, and take a new base backup")
	case r.Archives:
		sentences = append(sentences, "archives its WAL, so take a new base backup afterwards; unless the restore reports a new timeline, also give it an empty archive, or its archiving fails or overwrites that")
	}
	return sentences
}

// quoteAll keeps the names that a database's users have chosen from passing for our text.
func quoteAll(names []string) string {
	const most = 20
	quoted := lists.Map(names[:min(len(names), most)], func(name string) string { return fmt.Sprintf("%.63q", name) })
	if len(names) > most {
		quoted = append(quoted, fmt.Sprintf("and %d more", len(names)-most))
	}
	return strings.Join(quoted, ", ")
}
