package plan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestThePlanSaysWhichReplicationEnds(t *testing.T) {
	textOf := func(a Arrival, r project.Replication) (text string) {
		for _, risk := range risks(Facts{Arrivals: []Arrival{a}, Replication: map[string]project.Replication{"db": r}}, Intent{}) {
			text += risk.Text(advice.Words{}, "shop") + "\n"
		}
		return text
	}
	restore, upgrade := Arrival{Service: "db", Origin: "a snapshot"}, Arrival{Service: "db", IsConverted: true}
	all := project.Replication{Slots: []string{"search"}, Subscriptions: []string{"a\nb"}, HasReplicas: true, Archives: true}
	require.Regexp(t, `^service db loses its replication slots \("search"\).*\n.*has replicas.*\n.*subscriptions \("a\\nb"\).*\n.*new timeline.*\n$`, textOf(restore, all))
	require.Regexp(t, `^.*slots \("search"\).*\n.*has replicas.*\n.*an empty archive in this deploy.*\n$`, textOf(upgrade, all))
	require.Contains(t, textOf(restore, project.Replication{IsReplica: true}), "binary log")
	require.Empty(t, textOf(restore, project.Replication{}))
}
