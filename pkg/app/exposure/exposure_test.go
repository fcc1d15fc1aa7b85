package exposure

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/privateport"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// publishing takes ports such as "53/udp 80".
func publishing(image, ports string) project.Service {
	var entries []string
	for port := range strings.FieldsSeq(ports) {
		target, protocol, isNamed := strings.Cut(port, "/")
		if !isNamed {
			protocol = "tcp"
		}
		entries = append(entries, `{"target": `+target+`, "protocol": "`+protocol+`"}`)
	}
	definition := project.Definition{"ports": json.RawMessage("[" + strings.Join(entries, ",") + "]")}
	return project.Service{Name: image, Images: []project.Image{{Name: image}}, Definition: definition}
}

func TestWhichProgramACommandRuns(t *testing.T) {
	for command, want := range map[string]string{
		"sh -c": "sh", "sh -e postgres": "sh", "sh check.sh postgres": "sh", "pgbench -c postgres": "pgbench", "gosu": "gosu",
		"docker-entrypoint.sh postgres": "postgres", "TZ=UTC postgres": "postgres",
	} {
		require.Equal(t, want, programOf(strings.Fields(command)), command)
	}
}

func TestWhichPortsGiveADatabaseAway(t *testing.T) {
	for given, want := range map[[2]string][]uint16{
		{"app", "5432/udp 8086"}:           nil,
		{"app", "5432 5432/udp 5433 9200"}: {5432, 9200},
		{"app", "27017 27018 27019"}:       {27017, 27018, 27019},
		{"ocis", "5432 9200"}:              {5432},
	} {
		s := publishing(given[0], given[1])
		require.Equal(t, want, wellKnownPorts(s, s.Ports()), given)
	}
}

func TestWhatAServiceExposes(t *testing.T) {
	app := publishing("app", "5432 5432/udp 6379/udp 5433 443")
	app.Routes = []project.Route{{Host: "a.test", Port: 8080}}
	e := Of(app, []project.Service{app, publishing("postgres", "")})
	require.Equal(t, map[project.Port]project.Guard{{Target: 5432, Protocol: "tcp"}: project.OfDatabase}, e.Ports)
	require.True(t, e.Metadata)

	var site project.Service
	site.Definition = project.Definition{"ports": []byte(`[{"host_ip": "` + privateport.Address().String() + `", "target": 80}]`)}
	require.True(t, Of(site, nil).Site)
}

func TestOneOpenNetworkLeadsIn(t *testing.T) {
	const joined = `{"definition": {"networks": {"a": {}, "b": {}}}, "resources": {"networks": {"b": {"name": "b", "internal": true}, "a": `
	for text, want := range map[string][2]bool{
		`{"definition": {"network_mode": "none"}}`:                             {false, true},
		joined + `{"name": "a"}}}}`:                                            {true, true},
		joined + `{"name": "a", "enable_ipv4": false, "enable_ipv6": true}}}}`: {true, false},
	} {
		var s project.Service
		require.NoError(t, json.Unmarshal([]byte(text), &s))
		isReachable, hasIPv4 := waysIn(s)
		require.Equal(t, want, [2]bool{isReachable, hasIPv4}, text)
	}
}
