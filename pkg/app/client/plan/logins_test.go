package plan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func server(image, variables string, pairs ...string) Service {
	return service("db", "1", append(pairs, "environment", "{"+variables+"}")...).from(image).keeping(rows)
}

func ignored(f Facts, i Intent) (all []string) {
	for _, r := range risks(f, i) {
		if r.Kind == PasswordIgnored {
			all = append(all, r.Object+": "+r.Detail)
		}
	}
	return all
}

func TestEachDatabaseHasItsStatement(t *testing.T) {
	for _, test := range []struct{ image, user, variable, want string }{
		{"postgres:17", `"POSTGRES_USER": "shop"`, "POSTGRES_PASSWORD", `ALTER USER "shop" PASSWORD 'NEW';`},
		{"postgres:17", `"POSTGRES_USER": "one"`, "POSTGRES_PASSWORD", `ALTER USER "NAME" PASSWORD 'NEW';`},
		{"postgres:17", `"POSTGRES_USER_FILE": "/user"`, "POSTGRES_PASSWORD", `ALTER USER "NAME" PASSWORD 'NEW';`},
		{"mariadb:11", `"MYSQL_USER": "shop"`, "MARIADB_PASSWORD", `ALTER USER 'shop'@'%' IDENTIFIED BY 'NEW';`},
		{"mysql:8", `"MYSQL_USER": "shop"`, "MYSQL_ROOT_PASSWORD", `ALTER USER IF EXISTS 'root'@'localhost' IDENTIFIED BY 'NEW', 'root'@'%' IDENTIFIED BY 'NEW';`},
		{"mongo:8", `"MONGO_INITDB_ROOT_USERNAME": "shop"`, "MONGO_INITDB_ROOT_PASSWORD", `db.getSiblingDB("admin").changeUserPassword("shop", "NEW")`},
	} {
		with := func(password string) []Service {
			return list(server(test.image, test.user+`, "`+test.variable+`": "`+password+`"`))
		}
		require.Equal(t, []string{test.variable + ": " + test.want}, ignored(change(with("one"), with("two")), Intent{}))
		require.Empty(t, ignored(change(with("one"), with("one")), Intent{}))
	}
}

func TestOnlyADatabaseWithDataIgnoresAPassword(t *testing.T) {
	const one, two = `"POSTGRES_PASSWORD": "first"`, `"POSTGRES_PASSWORD": "second"`
	const mount = `[{"type": "volume", "source": "rows", "target": "/var/lib/postgresql/data"}]`
	old, next := server("postgres", one), server("postgres", two)
	inSecret := func(content string) Service {
		s := server("postgres", `"POSTGRES_PASSWORD_FILE": "/run/secrets/db"`, "secrets", `[{"source": "db"}]`)
		s.Files = []project.File{{Path: "secrets/db", Data: []byte(content)}}
		return s
	}
	inMount := func(content string) Service {
		s := server("postgres", `"POSTGRES_PASSWORD_FILE": "/keys/db"`, "volumes", `[{"type": "bind", "source": "./`+project.FilesDir+`/project/keys", "target": "/keys"}]`)
		s.Files = []project.File{{Path: "project/keys/db", Data: []byte(content)}}
		return s
	}
	behindPool := func(variables string) []Service {
		return list(server("postgres", variables+`, "POSTGRES_HOST": "pool"`, "volumes", mount), service("pool", "1"))
	}
	inCluster, renamed := inSecret(""), next
	inCluster.Files, inCluster.Secrets = nil, map[string]string{"db": "shop-db"}
	renamed.Name = "postgres"
	movesIn := func(f *Facts) {
		f.Old, f.Arrivals = &OldProject{Variables: map[string][]string{"db": {"POSTGRES_PASSWORD"}}}, []Arrival{{Service: "db", Origin: "then"}}
	}
	for name, f := range map[string]Facts{
		"written":       change(list(old), list(next)).planning("n1", "db", found(rows, true)),
		"another image": change(list(server("postgis", one, "volumes", mount)), list(server("postgis", two, "volumes", mount))),
		"behind a pool": change(behindPool(one), behindPool(two)),
		"secret":        change(list(inSecret("first")), list(inSecret("second"))),
		"mounted file":  change(list(inMount("first")), list(inMount("second"))),
		"renamed":       change(list(old), list(renamed)),
		"removed":       change(nil, list(next)).with(func(f *Facts) { f.Removed = state("removed", old) }),
		"moves in":      change(nil, list(next)).with(movesIn),
		"rotated":       change(list(inCluster), list(inCluster)).with(func(f *Facts) { f.Working = []string{"db"} }),
	} {
		require.Len(t, ignored(f, Intent{Secret: "shop-db"}), 1, name)
	}
	const elsewhere = `, "POSTGRES_HOST": "main"`
	for name, f := range map[string]Facts{
		"new":           change(nil, list(next)),
		"empty":         change(list(old), list(next)).planning("n1", "db", found(rows, false)),
		"client":        change(list(server("nextcloud", one)), list(server("nextcloud", two))),
		"backup tool":   change(list(server("postgres", one+elsewhere)), list(server("postgres", two+elsewhere), service("main", "1"))),
		"into a secret": change(list(old), list(inSecret("first\n"))),
		"restored":      change(list(next), list(old)).with(func(f *Facts) { f.Arrivals = []Arrival{{Service: "db", Origin: "then"}} }),
	} {
		require.Empty(t, ignored(f, Intent{}), name)
	}
	text := risks(change(list(old), list(next)), Intent{})[0].Text(advice.Words{}, "shop")
	require.Contains(t, text, `ALTER USER "postgres"`)
	require.NotRegexp(t, "first|second", text)
}

func TestNobodyIsAdvisedToGoBackToAPasswordThatTheRestoreReplaces(t *testing.T) {
	then := map[string]string{"DB_PASSWORD": "old", "URL": "postgres://shop:old@db", "KEY": "gold", "SAME": "1", "GONE": "1"}
	now := map[string]string{"DB_PASSWORD": "new", "URL": "postgres://shop:new@db", "KEY": "lead", "SAME": "1"}
	require.Equal(t, []string{"KEY"}, ChangedValues(then, now, []string{"old"}))
	require.Equal(t, []string{"DB_PASSWORD", "KEY", "URL"}, ChangedValues(then, now, []string{""}))
}
