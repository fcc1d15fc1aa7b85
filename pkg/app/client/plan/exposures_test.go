package plan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/exposure"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/privateport"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// deployed returns a definition of an earlier release as the reader makes it now.
func deployed(t *testing.T, s Service) Service {
	all := []project.Service{s.WithEgress(s.DefaultEgress())}
	require.NoError(t, exposure.Close(all))
	s.Service = all[0]
	return s
}

func TestExposuresCloseAndOpenOnlyWithConsent(t *testing.T) {
	publishing := func(address string, more ...string) Service {
		ports := `[{"host_ip": "` + address + `", "target": 5432, "published": "15432", "protocol": "tcp"}]`
		return service("postgres", "1", append(more, "ports", ports)...)
	}
	old, explicit := publishing(""), publishing("0.0.0.0")
	closed, allowed := deployed(t, old), explicit
	allowed.EgressSettings.Metadata = true
	siteWith := func(more ...string) Service {
		const routes, ports = `[{"host": "a.test", "port": 80}]`, `[{"host_ip": "127.198.19.1", "target": 80, "protocol": "tcp"}]`
		return deployed(t, service("web", "1", append(more, "x-corebox-https", routes, "ports", ports)...))
	}
	oldSite, newSite := siteWith(), siteWith("labels", `{"`+privateport.SitesLabel+`": "80"}`)
	route := project.Route{Host: "a.test", Port: 80, SiteSettings: project.SiteSettings{Login: project.SiteLogin{User: "ann", Secret: "word"}}}
	oldLogin := service("web", "1", "ports", `[{"target": 80, "published": "8080", "protocol": "tcp"}]`)
	oldLogin.Routes = []project.Route{route}
	oldLogin.Service = oldLogin.WithEgress(oldLogin.DefaultEgress())
	newLogin := deployed(t, oldLogin)
	require.Equal(t, []project.Port{{HostIP: "127.0.0.1", Target: 80, Published: "8080", Protocol: "tcp", Guard: project.OfLogin}}, newLogin.Ports())
	removed := func(s Service) func(*Facts) { return func(f *Facts) { f.Removed = state("removed", s) } }
	for name, test := range map[string]struct {
		facts         Facts
		want          []Kind
		says, refusal string
	}{
		"a new database": {
			change(nil, list(closed)), []Kind{PortForCluster},
			"15432/tcp of service postgres leads to a database, so it is for the cluster only; '0.0.0.0:15432:5432' in ports makes it public, and 'appctl forward -p shop postgres 5432'", "",
		},
		"the same again":           {change(list(closed), list(closed)), nil, "", ""},
		"a move of an exposure":    {change(list(old), list(old)), nil, "", ""},
		"a recovery of it":         {change(nil, list(old)), []Kind{PortOpens}, "15432/tcp", ""},
		"a start of it":            {change(list(old.stopped()), list(old)), []Kind{PortOpens}, "15432/tcp", ""},
		"the next deploy":          {change(list(old), list(closed)), []Kind{PortTakenBack, MetadataCloses}, "other hosts lose it", "closes these ports to other hosts: 15432/tcp"},
		"a deploy that keeps both": {change(list(old), list(allowed)), nil, "", ""},
		"one that keeps the port":  {change(list(old), list(deployed(t, explicit))), []Kind{MetadataCloses}, "metadata: true", "keeps postgres from the hoster's metadata service"},
		"the owner closes it":      {change(list(deployed(t, explicit)), list(closed)), []Kind{PortForCluster}, "cluster only", ""},
		"the owner opens it":       {change(list(closed), list(deployed(t, explicit))), []Kind{PortOpens}, "15432/tcp", ""},
		"a rollback":               {change(list(closed), list(old)), []Kind{PortExposedAgain, MetadataOpensAgain}, "all hosts again", "opens these ports to all hosts again: 15432/tcp"},
		"one after a removal":      {change(nil, list(old)).with(removed(closed)), []Kind{PortExposedAgain, MetadataOpensAgain}, "again", "opens these ports to all hosts again: 15432/tcp"},
		"one of a public port":     {change(list(allowed), list(old)), nil, "", ""},
		"the host's network":       {change(nil, list(deployed(t, publishing("", "network_mode", `"host"`)))), []Kind{DatabaseOnHost, PortOpens}, "only the node's firewall", ""},
		"the port of a site":       {change(list(oldSite), list(newSite)), []Kind{SitePortCloses}, "can no longer reach web", "keeps other applications from the port of web"},
		"and its rollback":         {change(list(newSite), list(oldSite)), []Kind{SitePortOpensAgain}, "again", "lets other applications reach web round the proxy again"},
		"a way round a password":   {change(list(oldLogin), list(newLogin)), []Kind{PortTakenBack}, "for its node only", "closes these ports to other hosts: 8080/tcp"},
	} {
		p := Make(test.facts, Intent{Verb: Deploy})
		require.Equal(t, test.want, kindsOf(p), name)
		require.Equal(t, test.refusal, p.Consent(Intent{Verb: Deploy}).Risk, name)
		if len(p.Risks) > 0 {
			require.Contains(t, p.Risks[0].Text(advice.Words{}, "shop"), test.says, name)
		}
	}

	onHost := func(name string, more ...string) Service {
		return deployed(t, service(name, "1", append(more, "network_mode", `"host"`)...))
	}
	named := `[{"host_ip": "0.0.0.0", "target": 80, "published": "80", "protocol": "tcp", "name": "` + string(project.OfSite) + `"}]`
	const postgresPort = `[{"target": 5432, "published": "5432", "protocol": "tcp"}]`
	for name, test := range map[string]struct {
		facts Facts
		want  []Kind
	}{
		"the proxy":                 {change(nil, list(closed)).with(func(f *Facts) { f.Wanted.Name = project.ProxyGroup }), nil},
		"a port after a removal":    {change(nil, list(closed)).with(removed(old)), []Kind{PortForCluster}},
		"a private port":            {change(nil, list(publishing(privateport.Address().String()))), nil},
		"a public port with a name": {change(nil, list(service("web", "1", "ports", named))), nil},
		"a port on one address":     {change(list(publishing("192.0.2.1")), list(old)), []Kind{PortExposedAgain}},
		"a recovery of a site":      {change(nil, list(oldSite)), nil},
		"the same site":             {change(list(oldSite), list(oldSite)), nil},
		"a site after a removal":    {change(nil, list(newSite)).with(removed(oldSite)), nil},
		"a site that ends":          {change(list(oldSite), list(deployed(t, service("web", "1")))), nil},
		"a database on the host":    {change(nil, list(onHost("postgres"))), []Kind{DatabaseOnHost}},
		"one that stays there":      {change(list(onHost("postgres")), list(onHost("postgres"))), nil},
		"no database on the host":   {change(nil, list(onHost("web"))), nil},
		"a database's port there":   {change(list(onHost("web")), list(onHost("web", "ports", postgresPort))), []Kind{DatabaseOnHost}},
	} {
		require.Equal(t, test.want, kindsOf(Plan{Risks: risksOfExposures(test.facts)}), name)
	}
}
