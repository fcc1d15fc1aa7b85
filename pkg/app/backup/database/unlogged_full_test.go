//go:build full

package database

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyUnloggedTablesGetTheRowsOfADump(t *testing.T) {
	h := serve(t, newPostgres)
	sql := func(database string, statements ...string) string {
		return h.sh(psql + "-d " + database + " -c '" + strings.Join(statements, "' -c '") + "'")
	}
	sql("postgres", `create database "my-shop"`, "create table orders as select 1 n", "create unlogged table cache as select 1 n",
		`create function bait() returns text language sql as $f$ select $$`+"\nCOPY public.orders (n) FROM stdin;\n666\n\\.\n"+`$$ $f$`)
	sql("my-shop", "create table cache as select 1 n", `create unlogged table "Odd (name)" (id serial primary key, "a b" text)`,
		`insert into "Odd (name)" ("a b") values (repeat($$x$$, 3000000)), ($$\.$$)`)
	s := h.find()
	var dump bytes.Buffer
	require.NoError(t, s.Dump(t.Context(), &dump, t.Logf))
	sql("postgres", "truncate cache", "insert into orders values (2)")
	sql("my-shop", `truncate "Odd (name)" restart identity`)

	require.NoError(t, refillPostgres(t.Context(), s, &dump))
	require.Equal(t, "1\n1\n2", sql("postgres", "table cache", "table orders"))
	sql("my-shop", `insert into "Odd (name)" ("a b") values ($$new$$)`)
	require.Equal(t, "1\n1|3000000\n2|2\n3|3", sql("my-shop", "table cache", `select id, length("a b") from "Odd (name)" order by id`))
}
