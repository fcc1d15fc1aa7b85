package decide

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

func TestARangeOfPortsThatIsTakenIsOneRefusal(t *testing.T) {
	relay, other := service("turn"), &state.Container{Name: "mine"}
	for number := uint16(50000); number <= 60000; number++ {
		relay.Ports = append(relay.Ports, spec.Port{Published: fmt.Sprint(number), Protocol: "udp"})
		other.Ports = append(other.Ports, container.PortSummary{PublicPort: number + 100, Type: "udp"})
	}
	f := trialOf(relay)
	f.Others = append(f.Others, other)
	refusal := planOf(t, f).Refusal()
	require.ErrorContains(t, refusal, "50100-60000/udp, which the container mine has")
	require.Equal(t, 1, strings.Count(refusal.Error(), "publishes"))
}
