//go:build full

package application

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// This file has the Compose file of TestEveryVerb, and the edits that its owner makes.

// faultsDir is a directory of each node. A service exits as it starts while a file there has its name.
const faultsDir = "/var/faults"

// tokenVariable marks the services that have the cluster's secret.
const tokenVariable = "TOKEN_FILE=/run/secrets/token"

// settings are what the owner edits in the file, by key. An empty value leaves something out.
// Releases and the values of variables are numbers that only grow, so a lower one has gone back.
type settings map[string]string

func firstSettings() settings {
	return settings{
		"web": "1", "db": "1", "worker": "yes", "password": "1", "quota": "1",
		"domains": "first.test", "port": "8181", "cache": "yes", "backup": "plain", "token": "",
	}
}

func publishedPorts() []string { return []string{"8181", "8182"} }

// nextEdit returns KEY=VALUE. The number is higher than any before.
func (s settings) nextEdit(random *rand.Rand, number int) string {
	other := func(key string, values ...string) string {
		return key + "=" + pickOne(random, slices.DeleteFunc(values, func(value string) bool { return value == s[key] })...)
	}
	switch key := pickOne(random, "web", "db", "password", "password", "quota", "domains", "domains", "port", "port", "backup", "cache", "worker", "token"); key {
	case "domains":
		return other(key, "first.test", "first.test,second.test", "second.test,third.test", "")
	case "port":
		return other(key, append(publishedPorts(), "", "")...)
	case "backup":
		return other(key, "", "", "plain", "plain", "keep", "elsewhere")
	case "cache", "worker", "token":
		return other(key, "", "yes")
	default:
		return key + "=" + strconv.Itoa(number)
	}
}

func pickOne(random *rand.Rand, values ...string) string { return values[random.IntN(len(values))] }

func (s settings) domains() []string {
	return strings.Fields(strings.ReplaceAll(s["domains"], ",", " "))
}

func (s settings) services() []string {
	if s["worker"] == "" {
		return []string{"db", "web"}
	}
	return []string{"db", "web", "worker"}
}

// compose returns the file. The service that crashes may be "", or "page" for a web that runs and responds with 500.
func (s settings) compose(application, crashing string) string {
	var file strings.Builder
	line := func(isWanted bool, format string, args ...any) {
		if isWanted {
			file.WriteString(fmt.Sprintf(format, args...) + "\n")
		}
	}
	service := func(name, tag string, variables ...string) {
		hasToken := name == "worker" || name == "db" && s["token"] != ""
		if hasToken {
			variables = append(variables, tokenVariable)
		}
		if name == crashing {
			variables = append(variables, "CRASH=yes")
		}
		if name == "web" && crashing == "page" {
			variables = append(variables, "ERROR=yes")
		}
		line(true, "  %s:\n    image: registry.test/%[1]s:%s\n    command: [program, %[1]s]", name, tag)
		line(true, "    init: true\n    restart: unless-stopped\n    environment: [%s]", strings.Join(variables, ", "))
		line(hasToken, "    secrets: [token]")
		line(true, "    volumes:\n      - %s:/faults:ro", faultsDir)
	}
	line(true, "name: %s\nx-corebox: {settle: 2s, timeout: 1m}", application)
	line(true, "volumes: {orders: , cache: }\nsecrets: {token: {external: true}}\nnetworks: {apart: }\nservices:")

	service("db", s["db"], "DISK_QUOTA=value-"+s["quota"])
	line(true, "      - orders:/orders\n      - ./uploads:/uploads")
	line(s["cache"] != "", "      - cache:/cache")
	line(true, `    healthcheck: {test: [CMD, wget, -qO-, "127.0.0.1"], interval: 10s, start_period: 1m, start_interval: 500ms}`)
	if s["backup"] != "" {
		repository := cmp.Or(map[string]string{"elsewhere": "other"}[s["backup"]], "usual")
		line(true, "    x-corebox:\n      backup:\n        repository: %s/%s\n        password: of-restic", s3Bucket, repository)
		line(true, "        environment: {AWS_ACCESS_KEY_ID: %s, AWS_SECRET_ACCESS_KEY: %s}", s3User, s3Secret)
		line(true, "        schedule: %q\n        trial: \"off\"", rarely)
		line(s["backup"] == "keep", "        keep: {last: 2}")
	}

	service("web", s["web"], "ADMIN_PASSWORD=value-"+s["password"])
	line(true, "    depends_on: [db]")
	line(s["port"] != "", `    ports: ["%s:81"]`, s["port"])
	line(s["domains"] != "", `    x-corebox: {https: ["%s:80"]}`, strings.Join(s.domains(), `:80", "`))

	if s["worker"] != "" {
		service("worker", "latest")
		line(true, "    networks: [apart]") // or its update would wait for a day, for the sake of the database
		line(true, `    x-corebox: {auto-update: "* * * * *"}`)
	}
	return file.String()
}
