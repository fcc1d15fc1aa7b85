//go:build full

package application

import (
	"testing"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// TestFaultsOfRelease040 has a sequence for each kind of violation that the generator finds there. They share a cluster.
func TestFaultsOfRelease040(t *testing.T) {
	sequence.Replay(t, newWorld, `
		# A local test's data is in the project's directory.
		set blog litter

		# A database moves, and another service fails after it has written.
		edit db place node3
		set shop consent unhealthy=db
		rollback shop
		rollback shop consent

		# A node misses a move, and a new name of a service with standbys.
		poweroff node1
		edit db place node2
		edit worker suffix 2
		set shop consent
		heal

		# A worker gets standbys, and one of them is pruned before the others drain.
		edit mailer standby yes
		edit mailer place -
		set blog
		prune node2
		drain node1
		drain node3
		crash

		# Another project uses a network that changes.
		mtu 1400
		set shop

		edit db mount volume-b
		edit db tag one
		set shop consent absent=web
		rm node2 web
		stray
		edit store user 1000:1000
		edit site stop 200s
		compare blog
	`)
}

func TestARevertKeepsAFirstVolume(t *testing.T) {
	sequence.Replay(t, newWorld, `
		edit site mount anonymous
		set blog consent unhealthy=site
		set blog

		# It runs on several nodes.
		edit web mount volume-a
		edit web place node2
		set shop unhealthy=web
		rollback shop
		rollback shop consent

		# It also gets a new node, and a new name.
		edit mailer mount dir-a
		edit mailer place node1
		edit mailer suffix 2
		set blog unhealthy=mailer
		set blog
	`)
}
