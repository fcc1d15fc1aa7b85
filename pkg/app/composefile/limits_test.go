package composefile

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func nestedVariables(levels int) string {
	return strings.Repeat("${X:-", levels) + "deep" + strings.Repeat("}", levels)
}

func numbered(count int, format string) (text string) {
	for i := range count {
		text += fmt.Sprintf(format, i, i+1)
	}
	return text
}

func TestShortTextsThatWouldKeepComposeBusyAreRefused(t *testing.T) {
	type files = map[string]string
	web := func(keys string) string { return "services: {web: {image: web, " + keys + "}}" }
	diamond := files{"compose.yaml": "include: [0.yaml]", "40.yaml": web("")}
	for i := range 40 {
		diamond[fmt.Sprint(i, ".yaml")] = fmt.Sprintf("include: [%d.yaml, %[1]d.yaml]", i+1)
	}
	for name, c := range map[string]struct {
		files files
		want  string
	}{
		"nested":             {files{"compose.yaml": web("command: '" + nestedVariables(20_000) + "'")}, "compose.yaml:1: variables are nested more than 32"},
		"nested in .env":     {files{"compose.yaml": web(""), ".env": "A=" + nestedVariables(33)}, ".env: variables are nested"},
		"nested in env_file": {files{"compose.yaml": web("env_file: e"), "e": "A=" + nestedVariables(33)}, "variables are nested"},
		"nested in include":  {files{"compose.yaml": "include: ['" + nestedVariables(33) + "']"}, "variables are nested"},
		"defaults in a row":  {files{"compose.yaml": web("command: '" + strings.Repeat("${X:-a}", 20_000) + "'")}, "too many variables"},
		"replicas":           {files{"compose.yaml": web("deploy: {replicas: 100000000}")}, "0 to 1000"},
		"scale":              {files{"compose.yaml": web("scale: 1001")}, "0 to 1000"},
		"ports":              {files{"compose.yaml": web("ports: ['10000-30000']")}, "publishes 20001 ports, and may publish 20000"},
		"ranges":             {files{"compose.yaml": web("ports: ['$R', '$R/udp']"), ".env": "R=1-65535"}, "too large"},
		"includes":           {diamond, "includes more than 256 files"},
		"services":           {files{"compose.yaml": "services:\n" + numbered(1025, "  s%d: {image: i%d}\n")}, "more than 1024 services"},
		"extends":            {files{"compose.yaml": "services:\n" + numbered(9, "  s%d: {extends: s%d}\n") + "  s9: {image: i, ports: [1-19000]}"}, "too large"},
	} {
		_, _, err := read(t, c.files)
		require.ErrorContains(t, err, c.want, name)
	}
}

func TestInputsAtTheLimitsAreRead(t *testing.T) {
	services, _, err := read(t, map[string]string{
		"compose.yaml": `
services:
  turn: {image: turn, ports: ['50000-60000:50000-60000/udp']}
  web: {image: web, scale: 1000, environment: {A: '` + nestedVariables(32) + `', B: '` + strings.Repeat("$${", 40) + `'}}
  app: {image: app, volumes: ['./app.env:/app.env:ro', './deep.env:/deep.env:ro']}`,
		"app.env":  "KEY=of-the-file\nA=x\n" + strings.Repeat("A=$A$A\n", 60),
		"deep.env": "OTHER=of-the-other\nA=" + nestedVariables(20_000),
	})
	require.NoError(t, err)
	require.Len(t, services["turn"].Ports(), 10_001)
	require.Equal(t, "deep", services["web"].Environment()["A"])
	require.Equal(t, 1000, services["web"].Scale())
}
