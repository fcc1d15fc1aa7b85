package catalog

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/crypto/bcrypt"

	"github.com/corebox-os/corebox/pkg/app/store/gateway"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func siteWith(settings project.SiteSettings, password string) project.Service {
	routes := []project.Route{{Host: "shop.test", Service: "web", SiteSettings: settings}}
	return project.Service{Name: "web", Routes: routes, Password: []byte(password)}
}

func (f *fleet) addProxyNode(name string, ability int) {
	f.put(layout.Nodes+name, fmt.Sprintf(`{"name":%q,"address":"192.0.2.1"}`, name))
	f.put(layout.Live+name, fmt.Sprintf(`{"compose":%d}`, ability))
}

func TestTheStoreHasTheHashesOfTheKeptRevisions(t *testing.T) {
	f := newFleet(t, 0)
	f.addProxyNode("n1", project.BaseAbility)
	login := project.SiteSettings{Login: project.SiteLogin{User: "team"}}
	hashes := func() *clientv3.GetResponse {
		reply, err := f.store.Get(t.Context(), string(keys.Password("shop", "")), clientv3.WithPrefix())
		require.NoError(t, err)
		return reply
	}
	f.must(f.setProject(siteWith(login, "hunter2")))
	first := hashes()
	require.NoError(t, bcrypt.CompareHashAndPassword(first.Kvs[0].Value, []byte("hunter2")))
	require.Equal(t, string(keys.Password("shop", f.open().Groups["shop"].Latest().Routes[0].Login.ID)), string(first.Kvs[0].Key))
	f.must(f.setProject(siteWith(login, "hunter2")))
	require.Equal(t, first.Kvs, hashes().Kvs)

	f.must(f.setProject(siteWith(login, "hunter3")))
	for range 2 {
		f.must(f.setProject(siteWith(project.SiteSettings{}, "")))
		require.Equal(t, 3, f.open().Groups["shop"].Latest().Number)
	}
	for i := range rollout.MaxHistory - 2 {
		require.Len(t, hashes().Kvs, 2)
		f.must(f.setProject(siteWith(project.SiteSettings{Redirect: fmt.Sprintf("a%d.test", i)}, "")))
	}
	require.Len(t, hashes().Kvs, 1)
}

func TestNoProxyIgnoresASetting(t *testing.T) {
	f := newFleet(t, 0)
	f.addProxyNode("new", project.BaseAbility)
	f.put(layout.Nodes+"down", `{"name":"down"}`)
	c := f.open()
	on := func(node string) rollout.Revision {
		selector, err := rollout.ParseSelector(project.NameLabel + "=" + node)
		require.NoError(t, err)
		return rollout.Revision{Number: 1, Digest: "a", Selector: selector}
	}
	inEffect := func(group string, r rollout.Revision) {
		c.Groups[group], c.Rollouts[group] = rollout.Group{Revisions: []rollout.Revision{r}}, rollout.Rollout{Target: r, Stable: r, Phase: rollout.Done}
	}
	site := rollout.Revision{Number: 1, Digest: "a", Routes: siteWith(project.SiteSettings{Login: project.SiteLogin{User: "team"}}, "a").Routes}
	const node, want = "down", "the proxy on down is down"
	inEffect("shop", rollout.Revision{})
	inEffect(project.ProxyGroup, on(node))
	require.ErrorContains(t, c.checkSettings(t.Context(), Draft{Group: "shop", Revision: site}), want)

	inEffect("shop", site)
	require.NoError(t, c.checkSettings(t.Context(), Draft{Group: "shop", Revision: site}))
	require.NoError(t, c.checkSettings(t.Context(), Draft{Group: project.ProxyGroup, Revision: on(node)}))
	require.NoError(t, c.checkSettings(t.Context(), Draft{Group: project.ProxyGroup, Revision: on("new")}))
	inEffect(project.ProxyGroup, on("new"))
	require.ErrorContains(t, c.checkSettings(t.Context(), Draft{Group: project.ProxyGroup, Revision: on(node)}), want)
	require.ErrorContains(t, gateway.CheckRoutes("shop", []project.Route{{Host: "a.test", Upstream: `web {"later":1}`}}, nil, nil), "are invalid")
}
