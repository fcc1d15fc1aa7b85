package verb

import (
	"strings"
	"testing"

	ucli "github.com/urfave/cli/v2"
)

func TestCobra(t *testing.T) {
	app := &ucli.App{
		Flags: []ucli.Flag{&ucli.StringFlag{Name: "write-out", Aliases: []string{"w"}}, &ucli.BoolFlag{Name: "hex"}},
		Commands: []*ucli.Command{
			{Name: "get", Flags: []ucli.Flag{&ucli.BoolFlag{Name: "prefix", Aliases: []string{"p"}}, &ucli.IntFlag{Name: "limit", Aliases: []string{"l"}}}},
			{Name: "member", Subcommands: []*ucli.Command{{Name: "list"}, {Name: "add"}}},
			{Name: "move-leader"},
			{Name: "mount"},
			{Name: "services", Flags: []ucli.Flag{&ucli.BoolFlag{Name: "local"}}, Action: ucli.ShowAppHelp, Subcommands: []*ucli.Command{{Name: "add"}}},
		},
	}
	for args, want := range map[string]string{
		"get a --prefix":               "get --prefix -- a",
		"get a -w json b":              "--w=json get -- a b",
		"-wjson get a":                 "--w=json get -- a",
		"get -w=json a":                "--w=json get -- a",
		"get a --hex=false":            "--hex=false get -- a",
		"get a --limit 3":              "get --limit=3 -- a",
		"get a --limit":                "get --limit -- a",
		"get a --limit= b":             "get --limit= -- a b",
		"get -pl3 a":                   "get --p --l=3 -- a",
		"get -- --prefix":              "get -- --prefix",
		"get - get":                    "get -- - get",
		"get a -- --prefix -- b":       "get -- a --prefix -- b",
		"get a --nothing":              "get --nothing -- a",
		"--limit 3 get a":              "get --limit=3 -- a",
		"-l 3 --hex get a":             "--hex get --l=3 -- a",
		"--prefix get a":               "get --prefix -- a",
		"-w= get a":                    "--w= get -- a",
		"member --hex list":            "--hex member list",
		"get a -limit 3 -hex":          "--hex get --limit=3 -- a",
		"-limit 3 -write-out=json get": "--write-out=json get --limit=3",
		"get -l 3 --limit 4":           "get --l=3 --l=4",
		"--local services":             "services --local",
		"services --local add":         "services add --local", // whose parser refuses it
		"mem li":                       "member list",
		"mo 5":                         "-- mo 5", // it could be two verbs
		"mem remove 5":                 "member -- remove 5",
		"--write-out fields memb":      "--write-out=fields member",
		"":                             "",
	} {
		if got := strings.Join(Cobra(app, strings.Fields(args)), " "); got != want {
			t.Errorf("%q became %q, want %q", args, got, want)
		}
	}
}

func TestCobraEmptyOperand(t *testing.T) {
	got := Cobra(&ucli.App{Commands: []*ucli.Command{{Name: "get"}}}, []string{"get", ""})
	if len(got) != 3 || got[2] != "" {
		t.Errorf("an empty key became %q", got)
	}
}
