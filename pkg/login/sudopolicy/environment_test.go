package sudopolicy

import (
	"strings"
	"testing"
)

func grantOf(t *testing.T, text string) Grant {
	t.Helper()
	policy := load(text)
	grant, err := policy.Decide(request(policy, nil, "ops /a"))
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return grant
}

func TestWhichVariablesPass(t *testing.T) {
	const limited, all, refused = "ops ALL=NOPASSWD: ^/a$\n", "ops ALL=NOPASSWD: ALL\n", "refused"
	own := func(text string) Environment { return Environment{Own: strings.Fields(text)} }
	set := func(text string) Environment { return Environment{Set: strings.Fields(text)} }
	mixed := strings.Fields("A=1 HOME=/h PATH=/p USER=u LOGNAME=u LD_PRELOAD=x BASH_ENV=x F=(){} LANG=../x")
	for _, test := range []struct {
		rules string
		asked Environment
		want  string
	}{
		{all, Environment{Own: mixed}, ""},
		{all, Environment{Own: mixed, Keep: true}, "A=1 HOME=/h"},
		{all, Environment{Own: mixed, Keep: true, SetHome: true}, "A=1"},
		{limited, Environment{Own: mixed, Keep: true}, refused},
		{limited + "Defaults !env_reset", Environment{Own: mixed}, "A=1 HOME=/h"},
		{limited + "Defaults !env_reset, always_set_home", Environment{Own: mixed}, "A=1"},
		{limited + "Defaults !env_reset, env_delete += A", own("A=1 B=2 IFS=x"), "B=2"},
		{limited, own("TERM=vt100 LC_TIME=C NO_COLOR=/ term=x LANG=%n LANGUAGE LC_ALL=a\x00"), "TERM=vt100 LC_TIME=C NO_COLOR=/"},
		{limited, own("TZ=Europe/Rome TZ=:UTC TZ=/a TZ=:/a TZ=../a TZ=\x01 TZ=\x7f TZ=~"), "TZ=Europe/Rome TZ=:UTC TZ=~"},
		{limited, Environment{Own: []string{"TZ=a b"}}, ""},
		{limited + `Defaults env_keep += "A B=x* BASH_ENV PATH"`, own("A=/ B=xy B=y B=X BASH_ENV=x PATH=/p NO_COLOR=1"), "A=/ B=xy BASH_ENV=x NO_COLOR=1"},
		{limited + "Defaults env_keep = A, env_check -= TZ", own("A=1 NO_COLOR=1 TZ=a/b TERM=a"), "A=1 TERM=a"},
		{limited, set("LANG=de"), "LANG=de"},
		{limited, set("LANG=../de"), refused},
		{limited, set("A=1"), refused},
		{limited + "Defaults !env_reset", set("A=1"), "A=1"},
		{limited + "Defaults !env_reset", set("PATH=/p"), refused},
		{limited + "Defaults !env_reset", set("LD_PRELOAD=x"), refused},
		{limited + "Defaults setenv", set("A=1"), "A=1"},
		{"ops ALL=NOPASSWD: SETENV: ^/a$", set("PATH=/p"), "PATH=/p"},
		{"ops ALL=NOPASSWD: NOSETENV: ALL\nDefaults setenv", set("A=1"), refused},
	} {
		passed, err := grantOf(t, test.rules).Environ(test.asked)
		got := strings.Join(passed, " ")
		if err != nil {
			got += refused
		}
		if got != test.want {
			t.Errorf("%s\n%+v: got %q, want %q", test.rules, test.asked, got, test.want)
		}
	}
}

func TestUmask(t *testing.T) {
	for settings, want := range map[string]int{
		"env_reset": 0o027, "umask=070": 0o075, "umask=070, umask_override": 0o070, "!umask, umask_override": 0o005, "umask=777": 0o005,
	} {
		if got := grantOf(t, "ops ALL=NOPASSWD: ALL\nDefaults "+settings).Umask(0o005); got != want {
			t.Errorf("%s: got %#o, want %#o", settings, got, want)
		}
	}
}

func TestSearchPath(t *testing.T) {
	const rule = "ops ALL=NOPASSWD: ALL\n"
	for defaults, want := range map[string]string{
		"": "/d /d", "Defaults>root secure_path=/s": "/s /s", "Defaults!^/a$ secure_path=/s": "/d /s", "Defaults secure_path=/s, !secure_path": "/d /d",
	} {
		searched := load(rule+defaults).SearchPath(caller("ops"), person("root"), "/d")
		if got := searched + " " + grantOf(t, rule+defaults).SearchPath("/d"); got != want {
			t.Errorf("%s: got %s, want %s", defaults, got, want)
		}
	}
}
