package codec_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func encoded[T any](t *testing.T, value T) string {
	t.Helper()
	text, err := json.Marshal(value)
	require.NoError(t, err)
	return string(text)
}

func decoded[T any](t *testing.T, text string) (value T) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte(text), &value))
	return value
}

func randomRoute(random *rand.Rand) project.Route {
	r := project.Route{Host: "shop.test", Service: "web", Port: 80, Upstream: "shop-web", Container: "shop-web-"}
	r.Path, r.IsUnchecked = oneOf(random, "", "/health?a=<1>&b"), oneOf(random, false, true)
	r.Redirect, r.IsOpened = oneOf(random, "", "www.shop.test"), oneOf(random, false, true)
	r.Login = oneOf(random, project.SiteLogin{}, project.SiteLogin{User: "team", ID: "5eed"}, project.SiteLogin{User: "ann", Secret: "door"})
	r.Trusted = oneOf(random, nil, []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("2001:db8::/32")})
	r.Prefix = oneOf(random, "", project.RootPrefix, "/api")
	r.StripsPrefix = r.Prefix == "/api" && oneOf(random, false, true)
	r.NeedsLogin = !r.IsLocked() && oneOf(random, false, true)
	r.Unknown = oneOf(random, nil, []byte(`{"zone":"a","limits":{"rate":1.50}}`))
	return r
}

func TestEveryRouteComesBack(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		route := randomRoute(random)
		read := decoded[project.Route](t, encoded(t, route))
		require.Equal(t, route, read)
		require.NoError(t, read.CheckSettings())
	}
}

func TestSettingsThatNobodyHasWrittenSoCloseASiteAndKeepTheirBytes(t *testing.T) {
	for _, names := range [][2]string{
		{`web {"login":{"user":"team"}}`, "web-"},
		{`web {"prefix":"/api"}`, "web-"},
		{"web", "paths:web-"},
		{`web {"prefix":"/{env.HOME}"}`, "paths:web-"},
		{`web {"trusted":["x"]}`, "locked:web-"},
		{`web {"later":1}`, "web-"},
		{`web {"redirect":"a.test"} more`, "web-"},
		{"web ", "web-"},
	} {
		stored := fmt.Sprintf(`{"host":"shop.test","service":"web","port":80,"upstream":%q,"container":%q}`, names[0], names[1])
		route := decoded[project.Route](t, stored)
		require.Error(t, route.CheckSettings(), stored)
		require.Zero(t, route.SiteSettings, stored)
		require.Equal(t, "web web-", route.Upstream+" "+route.Container)
		require.Equal(t, stored, encoded(t, route))
	}
}

func TestTheKeysOfThePlainFormMeanNothingInAStoredRoute(t *testing.T) {
	route := decoded[project.Route](t, `{"upstream":"web","container":"locked:web-","Redirect":"a.test","needsLogin":false}`)
	require.Equal(t, project.Route{Upstream: "web", Container: "web-", NeedsLogin: true}, route)
}

func TestARouteThatNeedsALaterReleaseIsClosed(t *testing.T) {
	route := decoded[project.Route](t, `{"host":"shop.test","allow":["192.0.2.1"],"needs":["allow-lists"]}`)
	require.ErrorContains(t, route.CheckSettings(), "from a later release")
}
