package plan

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheRisksOfAMoveAndOfItsRehearsal(t *testing.T) {
	kindsOf := func(old OldProject) (kinds []Kind) {
		for _, r := range risksOfMovingIn(Facts{Old: &old, Wanted: State{Services: []Service{{}}}}) {
			kinds = append(kinds, r.Kind)
		}
		return kinds
	}
	elsewhere := []string{"shop.test"}
	require.Equal(t, []Kind{OldStops, DomainElsewhere}, kindsOf(OldProject{IsActive: true, Elsewhere: elsewhere}))
	require.Equal(t, []Kind{OldPauses, RunsTwice}, kindsOf(OldProject{IsActive: true, Rehearses: true, Elsewhere: elsewhere}))
	require.Empty(t, kindsOf(OldProject{Rehearses: true}))
	byService := map[string][]string{"db": {"it"}}
	require.Equal(t, []Kind{DataGivenUp, VariablesDiffer}, kindsOf(OldProject{Left: byService, Variables: byService}))
}
