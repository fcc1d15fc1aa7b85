package composefile

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/exposure"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// closeAsADeploy takes the images as they are written, in the place of pinning them.
func closeAsADeploy(services []project.Service) error {
	for i, s := range services {
		services[i].Images = []project.Image{{Name: s.ImageReference()}}
	}
	return exposure.Close(services)
}

// reachOf says of each port of a service who can connect to it.
func reachOf(s project.Service) string {
	var words []string
	for _, p := range s.Ports() {
		reach := "public"
		switch {
		case p.IsPrivate():
			reach = "cluster"
		case p.HostIP == "127.0.0.1":
			reach = "local"
		}
		words = append(words, fmt.Sprintf("%s %s:%d", reach, p.Published, p.Target))
	}
	return strings.Join(words, ", ")
}

func TestWhichPortsAreForTheClusterOnly(t *testing.T) {
	const networks = "networks:\n  closed: {internal: true}\n  v6: {enable_ipv4: false, enable_ipv6: true}\n" +
		"  bound: {driver_opts: {com.docker.network.bridge.host_binding_ipv4: 10.0.0.1}}\n  all: {driver_opts: {com.docker.network.bridge.host_binding_ipv4: 0.0.0.0}}\n"
	load := func(services string) ([]project.Service, error) {
		_, loaded, err := read(t, map[string]string{"compose.yaml": networks + "services:\n  s: {" + services + "}", ".env": "PORT=15432\nEMPTY="})
		require.NoError(t, err, services)
		return loaded.Services, closeAsADeploy(loaded.Services)
	}
	closed := func(ports string) string { return "cluster " + ports + ", local " + ports }
	const site = "image: shop, x-corebox: {https: 'shop.test:80'}, "
	const login = "image: shop, x-corebox: {https: 'shop.test:80', https-auth: {user: ann, password: of-the-site}}, "
	for services, want := range map[string]string{
		"image: 'postgres:17', ports: ['5432:5432']":                                                      closed("5432:5432"),
		"image: mine, ports: ['${EMPTY}:${PORT}:5432']":                                                   closed("15432:5432"),
		"image: mine, ports: [{target: 3306, published: 3307, name: sql, mode: host}]":                    closed("3307:3306"),
		"image: mine, ports: ['6379']":                                                                    "cluster :6379",
		"image: mine, ports: ['6379-6389:6379']":                                                          "cluster 6379-6389:6379",
		"image: 'ghcr.io/x/valkey:8', ports: ['7000-7001:7000-7001']":                                     closed("7000:7000") + ", " + closed("7001:7001"),
		"image: memcached, ports: ['11211:11211/udp']":                                                    closed("11211:11211"),
		"image: clickhouse/clickhouse-server, ports: ['8123:8123']":                                       closed("8123:8123"),
		"image: 'mcr.microsoft.com/mssql/server:2022', ports: ['1:1']":                                    closed("1:1"),
		"image: mine, command: 'redis-server --port 7', ports: ['7:7']":                                   closed("7:7"),
		"image: mine, command: [sh, -ec, 'init && exec /bin/mongod -x'], ports: ['7:7']":                  closed("7:7"),
		"image: postgres, network_mode: bridge, ports: ['5432:5432']":                                     closed("5432:5432"),
		"image: postgres, network_mode: host, ports: ['5432:5432']":                                       "cluster 5432:5432",
		"image: all-in-one, ports: ['80:80', '5432:5432']":                                                "public 80:80, " + closed("5432:5432"),
		"image: postgres, ports: ['0.0.0.0:5432:5432', '[::]:5432:5432']":                                 "public 5432:5432, public 5432:5432",
		"image: postgres, ports: ['10.0.0.1:5432:5432', '127.0.0.1:5433:5432']":                           "public 5432:5432, local 5433:5432",
		"image: postgres, networks: [bound], ports: ['5432:5432']":                                        "public 5432:5432",
		"image: postgres, networks: [closed], ports: ['5432:5432']":                                       "public 5432:5432", // which publishes nothing
		"image: analogj/scrutiny, ports: ['80:8080', '8086:8086']":                                        "public 80:8080, " + closed("8086:8086"),
		"image: home-assistant, ports: ['8123:8123']":                                                     "public 8123:8123",
		"image: mongo-express, ports: ['8081:8081']":                                                      "public 8081:8081",
		"image: vaultwarden/server, ports: ['80:80']":                                                     "public 80:80",
		"image: owncloud/ocis, ports: ['9200:9200']":                                                      "public 9200:9200",
		"image: game, ports: ['27016-27018:27016-27018']":                                                 "public 27016:27016, public 27017:27017, public 27018:27018",
		"image: game, ports: ['27017:27017/udp']":                                                         "public 27017:27017",
		"image: app, command: 'wait-for postgres', ports: ['80:80']":                                      "public 80:80",
		"image: app, command: [sh, -c, 'redis-server -d; node app.js'], ports: ['80:80']":                 "public 80:80",
		site + "ports: ['8080:80', '2222:22']":                                                            closed("8080:80") + ", public 2222:22",
		site + "ports: ['8443:443']":                                                                      closed("8443:443") + ", cluster :80",
		"image: postgres, networks: [bound, closed], ports: ['5432:5432']":                                "public 5432:5432",
		"image: postgres, networks: [bound, default], ports: ['5432:5432']":                               closed("5432:5432"),
		"image: postgres, networks: [all], ports: ['5432:5432']":                                          closed("5432:5432"),
		"image: mine, ports: [{target: 5432, published: 5432, protocol: TCP}]":                            closed("5432:5432"),
		"image: mine, ports: ['8107:8107', '8108:8108']":                                                  "public 8107:8107, " + closed("8108:8108"),
		"image: mine, command: 'gosu redis redis-server --port 7', ports: ['7:7']":                        closed("7:7"),
		"image: pgweb, command: '--bind=0.0.0.0 postgres://db/postgres', ports: ['1:1']":                  "public 1:1",
		site + "ports: [{target: 80, published: 8080, protocol: TCP}]":                                    closed("8080:80"),
		site + "ports: ['8443:443/udp', '81:80/udp']":                                                     closed("8443:443") + ", public 81:80, cluster :80",
		login + "ports: ['8080:80', '8443:443', '2222:22']":                                               "local 8080:80, local 8443:443, public 2222:22, cluster :80",
		login + "ports: ['80']":                                                                           "local :80, cluster :80",
		site + "ports: ['80']":                                                                            "cluster :80",
		site + "ports: ['0.0.0.0:8080:80']":                                                               "public 8080:80, cluster :80",
		"image: vpn, ports: ['8123:8123', '80:80']}\n  db: {image: clickhouse, network_mode: 'service:s'": closed("8123:8123") + ", public 80:80",
	} {
		all, err := load(services)
		require.NoError(t, err, services)
		require.Equal(t, want, reachOf(all[0]), services)
		require.Equal(t, exposure.Exposure{}, withoutEmptyPorts(exposure.Of(all[0], all)), services)
	}
	all, err := load("image: postgres, ports: [{target: 5432, published: 5433, protocol: TCP}]")
	require.NoError(t, err)
	require.Equal(t, []string{project.PrivateClaim(5433, "tcp")}, all[0].Claims)
	_, err = load("image: postgres, networks: [v6], ports: ['5432:5432']")
	require.ErrorContains(t, err, "needs IPv4 on one of its networks")
}

func withoutEmptyPorts(e exposure.Exposure) exposure.Exposure {
	if len(e.Ports) == 0 {
		e.Ports = nil
	}
	return e
}
