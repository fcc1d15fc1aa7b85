package application

import (
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// declarations are what an image says of itself with VOLUME, EXPOSE and STOPSIGNAL. The lists have spaces between their entries.
type declarations struct{ volumes, ports, stopSignal string }

// official has the declarations of the images that the tests imitate, by repository, or by tag where that differs.
// None of them has a USER: they start as root, and some change their user in the entrypoint.
var official = map[string]declarations{
	"caddy":       {ports: "80/tcp 443/tcp 443/udp 2019/tcp"},
	"gitea/gitea": {volumes: "/data", ports: "22/tcp 3000/tcp"},
	"mariadb":     {volumes: "/var/lib/mysql", ports: "3306/tcp"},
	"mongo":       {volumes: "/data/db /data/configdb", ports: "27017/tcp"},
	"mysql":       {volumes: "/var/lib/mysql", ports: "3306/tcp 33060/tcp"},
	"nginx":       {ports: "80/tcp", stopSignal: "SIGQUIT"},
	"postgres":    {volumes: "/var/lib/postgresql/data", ports: "5432/tcp", stopSignal: "SIGINT"},
	"postgres:18": {volumes: "/var/lib/postgresql", ports: "5432/tcp", stopSignal: "SIGINT"},
	"redis":       {volumes: "/data", ports: "6379/tcp"},
	"traefik":     {ports: "80/tcp"},
	"wordpress":   {volumes: "/var/www/html", ports: "80/tcp", stopSignal: "SIGWINCH"},
}

// asOfficial gives an image the declarations of the official image with its name, if there is one.
func asOfficial(reference string, config v1.Config) v1.Config {
	d, isKnown := official[reference]
	if !isKnown {
		repository, _, _ := strings.Cut(reference, ":")
		d, isKnown = official[repository]
	}
	if isKnown {
		config.Volumes, config.ExposedPorts = setOf(strings.Fields(d.volumes)...), setOf(strings.Fields(d.ports)...)
		config.StopSignal = d.stopSignal
	}
	return config
}

func setOf(keys ...string) map[string]struct{} {
	set := map[string]struct{}{}
	for _, key := range keys {
		set[key] = struct{}{}
	}
	return set
}
