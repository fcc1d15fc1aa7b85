package discovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/registrar"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/service"
)

func TestACheckOfOnePortAsksNothingOfAnother(t *testing.T) {
	port := func(name string, target uint16) registrar.Verdict {
		return registrar.Verdict{Definition: service.Definition{Name: name, Check: service.Check{Kind: service.CheckTCP}}, Instance: service.Instance{Target: target}}
	}
	for _, label := range []string{"check", "80.check"} {
		labels := map[string]string{project.GroupLabel: "shop", service.LabelPrefix + label: "tcp"}
		require.False(t, isPresumed(port("shop-web", 80), labels), label)
		require.True(t, isPresumed(port("shop-web-8443", 8443), labels), label)
	}
}

func TestOnlyARangeBesideAnOpenPortOfItsContainerIsForTransfers(t *testing.T) {
	ports := func(id string, targets ...uint16) (all []registrar.Verdict) {
		for _, target := range targets {
			v := registrar.Verdict{Instance: service.Instance{Target: target, Protocol: service.TCP}}
			v.Container.ID = id
			all = append(all, v)
		}
		return all
	}
	transfers := transfersOf(ports("ftp", 21, 2001), append(ports("ftp", 990, 2000, 2002), ports("down", 21, 2000, 2001, 2002)...))
	require.Equal(t, map[string][]uint16{"ftp": {2000, 2001, 2002}, "down": nil}, transfers)
}
