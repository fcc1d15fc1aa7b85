package composefile

import (
	"testing"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/stretchr/testify/require"
)

func TestTheProxyUsesAPublicPortOnlyIfARestartKeepsItsNumber(t *testing.T) {
	for published, ports := range map[string]int{"8080": 1, "": 2, "0": 2, "8080-8090": 2} {
		d := draft{reader: &reader{}}
		d.config.Ports = []types.ServicePortConfig{{Target: 80, Published: published, Protocol: "tcp"}}
		d.openToProxy(80, false)
		require.Len(t, d.config.Ports, ports, published)
	}
}
