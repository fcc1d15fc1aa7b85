//go:build full

package damage

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/version"
)

// A shape is how a store was set up.
type shape struct {
	size int
	// isGrown says that the store began on member 0, whose settings name no other. The leader chooses
	// who votes, as in a cluster of nodes, so one member of two or four is a learner.
	isGrown bool
	// isMixed starts all members but the first with earlierRelease, and lets them change between the two.
	isMixed bool
}

var (
	single = shape{size: 1}
	three  = shape{size: 3}
	mixed  = shape{size: 3, isMixed: true}
	two    = shape{size: 2, isGrown: true}
	four   = shape{size: 4, isGrown: true}
)

// earlierRelease is the one that a cluster can be mixed with.
const earlierRelease = version.Previous

func (w *world) earlierProgram() string {
	dir, err := exec.Command("../../released", "binary", earlierRelease).Output()
	require.NoError(w.t, err)
	return filepath.Join(strings.TrimSpace(string(dir)), "corebox")
}

// clusterOptions tell a member where the others are.
func (w *world) clusterOptions(m *member) []string {
	var all []string
	for _, other := range w.members {
		if other == m || !m.isFounder {
			all = append(all, fmt.Sprintf("m%d=%s", other.number, other.peer))
		}
	}
	options := []string{"--initial-cluster", strings.Join(all, ",")}
	if w.isGrown {
		options = append(options, "--voters", "3")
	}
	if w.isGrown && !m.isFounder {
		options = append(options, "--initial-cluster-state", "existing")
	}
	return options
}

func (w *world) launchAll() {
	first := w.members[0]
	first.isFounder = w.isGrown
	w.launch(first)
	for _, m := range w.members[1:] {
		if w.isGrown {
			require.True(w.t, eventually(first.isHealthy))
			got := w.ask(first, "member", "add", fmt.Sprint("m", m.number), "--peer-urls", m.peer)
			require.True(w.t, got.ok, got.errors)
		}
		if w.isMixed {
			m.program = w.earlierProgram()
		}
		w.launch(m)
	}
}

// seats returns the members' IDs by their peer URLs, and how many of them vote. It is empty after an error.
func (m *member) seats() (ids map[string]string, voters int) {
	var list struct {
		Members []struct {
			ID        string
			PeerURLs  []string
			IsLearner bool
		}
	}
	text, _ := m.fetch(http.MethodPost, "/v3/cluster/member/list", object{"linearizable": true})
	_ = json.Unmarshal(text, &list)
	ids = map[string]string{}
	for _, seat := range list.Members {
		ids[seat.PeerURLs[0]] = seat.ID
		if !seat.IsLearner {
			voters++
		}
	}
	return ids, voters
}

// mayBeOnlyVoter reports whether the store may have no quorum without a member's log. The two members
// of a pair exchange their roles when the voter stops.
func (w *world) mayBeOnlyVoter() bool { return w.size == 2 }

// switchRelease upgrades a member, or has it fall back, whatever it is doing.
func (w *world) switchRelease(m *member) error {
	if m.program == "" {
		m.program = w.earlierProgram()
	} else {
		m.program = ""
	}
	return w.restart(m, "kill", nil)
}
