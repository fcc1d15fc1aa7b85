package plan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestThePlanNamesEachPath(t *testing.T) {
	serving := func(name string, settings project.SiteSettings) Service {
		route := project.Route{Host: "a.test", Service: name, SiteSettings: settings}
		s := service(name, "1")
		s.Routes = []project.Route{route}
		return s
	}
	open, locked := serving("web", project.SiteSettings{}), serving("web", project.SiteSettings{Login: project.SiteLogin{User: "team"}})
	api := serving("api", project.SiteSettings{Prefix: "/api"})
	require.Empty(t, risksOfDomains(change(list(locked), list(locked, api))))
	require.Equal(t, []Risk{{Kind: DomainGoes, Object: "a.test/api"}}, risksOfDomains(change(list(open, api), list(open))))
	require.Contains(t, risksOfDomains(change(list(locked, api), list(api))), Risk{Kind: PasswordGoes, Service: "api", Object: "a.test/api"})
	require.Contains(t, risksOfDomains(change(list(open, api), list(locked, api))), Risk{Kind: PasswordComes, Service: "api", Object: "a.test/api"})
}
