package appverb

import (
	"flag"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

func tableOf(t *testing.T, all ...catalog.PastRevision) string {
	var out strings.Builder
	require.NoError(t, ctl.PrintRows(&out, ucli.NewContext(nil, flag.NewFlagSet("", flag.ContinueOnError), nil), all, rowsOfApplication(all)))
	return out.String()
}

func TestTheHistoryHasALineForEachChangedService(t *testing.T) {
	update := catalog.PastRevision{
		Revision: rollout.Revision{Number: 2, Author: "auto-update", Note: "new image for web"}, Phase: rollout.Done,
		Changes: []plan.ServiceChange{{Service: "web", FormerImage: "shop:1@aa", Image: "shop:2@bb"}, {Service: "db", Changes: []string{"removed"}}},
	}
	require.Equal(t, `REVISION  TIME                  AUTHOR       PHASE  CHANGES
2         0001-01-01T00:00:00Z  auto-update  done   new image for web
                                                    web: shop:1 -> shop:2
                                                    db: removed
`, tableOf(t, update))
}

func TestTheHistoryFitsATerminal(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	word := func() string { return strings.Repeat([]string{"a", "ü", "b "}[random.IntN(3)], random.IntN(45)) }
	for range 200 {
		r := catalog.PastRevision{Revision: rollout.Revision{Number: 1, Author: word(), Note: word()}, Phase: rollout.Reverting}
		r.Changes = []plan.ServiceChange{{Service: word(), Image: word(), FormerImage: word(), Changes: []string{word(), word()}}}
		for line := range strings.SplitSeq(tableOf(t, r), "\n") {
			require.LessOrEqual(t, utf8.RuneCountInString(line), 100, line)
		}
	}
}
