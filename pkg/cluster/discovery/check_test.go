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
