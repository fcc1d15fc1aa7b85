package appctl

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	ucli "github.com/urfave/cli/v2"
)

func TestTheOperandsOfCopy(t *testing.T) {
	for line, want := range map[string]string{
		"web:/a b":                         "web /a b false",
		"./a:b web:c:d":                    "web c:d ./a:b true",
		"dir/a:b web:/":                    "web / dir/a:b true",
		"- web:/":                          "web / - true",
		"--snapshot latest --dump db -":    "db db.dump - false",
		"--snapshot latest --dump db: a":   "db db.dump a false",
		"a b":                              "one operand must be SERVICE:PATH",
		"web:/a db:/b":                     "one operand must be SERVICE:PATH",
		"web: b":                           "a path is empty",
		"--dump db a":                      "name a snapshot",
		"--snapshot= web:/a b":             "name a snapshot",
		"--snapshot 1 --dump db:/a b":      "without a path",
		"--snapshot 1 a web:/b":            "can only be read",
		"--snapshot 1 --follow-link a:b c": "cannot be combined",
	} {
		withOptions(t, "cp", line, func(_ *verbs, ctx *ucli.Context) {
			c, service, isUpload, err := readCopy(ctx, ctx.Args().Get(0), ctx.Args().Get(1))
			if err != nil {
				require.ErrorContains(t, err, want, line)
				return
			}
			require.Equal(t, want, fmt.Sprint(service, " ", c.Remote, " ", c.Local, " ", isUpload), line)
		})
	}
}

func TestThePortsOfForward(t *testing.T) {
	for operand, want := range map[string][2]uint16{"80": {80, 80}, "8080:80": {8080, 80}, ":80": {0, 80}} {
		local, remote, err := parsePorts(operand)
		require.NoError(t, err)
		require.Equal(t, want, [2]uint16{local, remote})
	}
	for _, operand := range []string{"", "0", "80:", "65536:80", "80:65536", "http", "53/udp", "0.0.0.0:80:80"} {
		_, _, err := parsePorts(operand)
		require.ErrorContains(t, err, "is no TCP port", operand)
	}
}
