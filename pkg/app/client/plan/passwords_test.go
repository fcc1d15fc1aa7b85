package plan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAPlanSaysThatAPasswordComesOrGoes(t *testing.T) {
	web := func(host, password string) []Service {
		route := project.Route{Host: host, Service: "web"}
		if password != "" {
			route.SiteSettings = project.SiteSettings{Login: project.SiteLogin{User: "team"}}
		}
		s := service("web", "1")
		s.Routes, s.Password = []project.Route{route}, []byte(password)
		s.Service = s.WithPasswordID(func(text []byte) string { return string(text) })
		return []Service{s}
	}
	open, locked, rekeyed := web("a.test", ""), web("a.test", "one"), web("a.test", "two")
	restored, rolledBack := change(nil, open), change(rekeyed, locked)
	restored.Removed = state("removed", locked...)
	rolledBack.Earlier = []project.Service{locked[0].Service}
	goes := Risk{Kind: PasswordGoes, Service: "web", Object: "a.test"}
	require.Equal(t, []Risk{goes}, risks(change(locked, open), Intent{}))
	require.Equal(t, []Risk{goes}, risks(restored, Intent{}))
	require.Contains(t, risks(change(web("b.test", "one"), open), Intent{}), goes)
	require.Equal(t, []Risk{{Kind: VariableGoesBack, Service: "web", Object: "for HTTPS", Detail: "password"}}, risks(rolledBack, Intent{}))
	require.Equal(t, []Risk{{Kind: PasswordComes, Service: "web", Object: "a.test"}}, risks(change(open, locked), Intent{}))
	require.Empty(t, risks(change(locked, rekeyed), Intent{}))
	require.Empty(t, risks(change(nil, locked), Intent{}))
	for _, f := range []Facts{change(open, locked), change(locked, rekeyed)} {
		require.Equal(t, []string{"x-corebox.https"}, Compare(f.Now, f.Wanted)[0].Changes)
	}
}
