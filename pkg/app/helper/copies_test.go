//go:build full

package helper_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestACopyOfPostgresWorksWithItsOwnVariables(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	postgres(t).push(n)
	n.says(v.setting())
	write := func(name, user string) string {
		return n.deploy(name, fmt.Sprintf(`
x-db: &db {image: '127.0.0.1:5000/db:1'}
services:
  db: {<<: *db, environment: [POSTGRES_USER=%[2]s, POSTGRES_PASSWORD=of-%[1]s, POSTGRES_DB=%[2]s], volumes: ['db:/var/lib/postgresql/data']}
  web: {<<: *db, `+politely+`, environment: [PGHOST=db, PGUSER=%[2]s, PGPASSWORD=of-%[1]s], volumes: [./uploads:/uploads]}
volumes: {db: }`, name, user))
	}
	has := func(name, want string) {
		t.Helper()
		n.await("accepting", "box exec "+name+"-web-1 pg_isready")
		require.Equal(t, want, n.sh("box exec "+name+"-web-1 sh -ec \"psql -Atc 'select max(id) from orders'; cat /uploads/*\""))
	}
	order := func(name, id string) {
		n.await("accepting", "box exec "+name+"-web-1 pg_isready")
		n.says("box exec " + name + "-web-1 sh -ec \"psql -c 'create table if not exists orders (id int); insert into orders values (" + id + ")'; echo " + id + " >/uploads/photo\"")
	}
	n.says(write("shop", "shop"))
	order("shop", "1")
	n.says("appctl backup -p shop")
	order("shop", "2")
	ofShop := func() string {
		return n.start("shop-db-1") + n.sh("find "+v.dir+"/shop -type f | sort | xargs sha256sum; appctl history -p shop;"+n.kvctl()+"get --prefix "+layout.Runs+"shop.db/")
	}
	before := ofShop()

	write("shop-staging", "staging")
	n.says("cd shop-staging; appctl restore --from shop 2>&1", "gets the user, the passwords and the name of its own variables")
	has("shop-staging", "1\n1")
	order("shop-staging", "3")
	n.says("appctl backup -p shop-staging 2>&1", "as a dump of Postgres")

	t.Log("the second copy, with only another password")
	write("shop-staging", "shop")
	n.says("cd shop-staging; appctl restore --from shop --deploy --yes")
	has("shop-staging", "1\n1")
	n.says("appctl restore -p shop-staging --undo --yes")
	has("shop-staging", "3\n3")
	has("shop", "2\n2")
	require.Equal(t, before, ofShop())
}

func TestACopyTouchesNothingOfItsOrigin(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	dir := v.disk("files", "50m")
	n.sh("mkdir " + dir + "/shop; ln -s shop " + dir + "/link")
	n.says(n.deploy("shop", `
services:
  web: {<<: *app, environment: [MYSQL_USER=a], volumes: ['`+dir+`/shop:/files'], x-corebox: {backup: {`+v.settings("web")+`, live: true}}}
  db:
    <<: *app
    volumes: ['db:/data']
    healthcheck: {test: cat /version, interval: 1s}
    x-corebox: {backup: {`+v.settings("db")+`, dump: cat /data/rows, restore: tee /data/rows, trial: off}}
volumes: {db: }`))
	n.inside("web", "echo saved >/files/photo")
	n.inside("db", "echo all-the-orders >/data/rows")
	n.says("appctl backup -p shop; nodectl credentials ci --group staging --dir ci")
	n.inside("web", "echo live >/files/photo")
	take := func(files, volume, backup string) string {
		n.deploy("staging", `
services:
  web: {<<: *app, volumes: ['`+files+`:/files']}
  db: {<<: *app, volumes: ['db:/data'], healthcheck: {test: cat /version, interval: 1s}, x-corebox: {`+backup+`}}
volumes: {db: {`+volume+`}}`)
		return "cd staging; appctl restore --from shop --deploy --yes 2>&1 "
	}

	n.refuses(take(dir+"/shop/copy", "name: shop_db", "")+"--share-data db", "must share nothing with shop", dir+"/shop/copy, as service web", "the volume shop_db, as service db")
	n.refuses(take("./files", "", "")+"--snapshot 0000", "no snapshot 0000")
	n.refuses(take(v.dir, "", ""), "a repository of backups")
	n.refuses(take("./files", "", "")+"--credentials ../ci", "operator")
	n.refuses("appctl restore -p staging --from shop --undo", "--undo takes back the whole")
	n.refuses("appctl restore -p staging --from ''", "--from takes the name")
	n.says("appctl stop -p shop --yes")
	n.refuses(take(dir+"/link", "", "")+"--share-data web", "is also used by service web of shop")
	require.Equal(t, "live", n.sh("cat "+dir+"/shop/photo"))

	t.Log("the copy has no backups, and then a restore command of its own")
	n.says(take("./files", "", ""), "service web has other values of MYSQL_USER than shop, and they do not change the accounts")
	require.Equal(t, "saved\nall-the-orders", n.sh("box exec staging-web-1 cat /files/photo; box exec staging-db-1 cat /data/rows"))
	n.says(take("./files", "", "backup: {"+v.settings("own")+", dump: cat /data/copy, restore: tee /data/copy}") + "db")
	require.Equal(t, "all-the-orders", n.sh("box exec staging-db-1 cat /data/copy"))

	t.Log("damage to the other's repository is no problem of the copy's backups")
	n.sh("shred --exact " + v.dir + "/db/data/*/*")
	n.refuses("appctl restore -p staging --from shop --data-only --yes db", "the repository is damaged")
	require.NotContains(t, n.sh(n.kvctl()+"get --prefix "+layout.Runs), "damaged")
}
