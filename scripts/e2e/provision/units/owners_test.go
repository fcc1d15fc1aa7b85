//go:build full

package units

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

func TestWhatUnitsOwnAndNeed(t *testing.T) {
	l := lab.NewOf(t, sequence.Build(t))
	serveRegistry(l)("base")
	first, second := addNode(l), addNode(l)
	l.Boot()
	l.FormCluster(1)
	refuses := func(script, want string) {
		l.T.Helper()
		output, err := first.Try(script)
		require.Error(l.T, err, output)
		require.Contains(l.T, output, want)
	}
	const install = "[Install]\nWantedBy=multi-user.target"

	l.Step("a unit needs its secret", func() {
		l.Write(first.Dir+"/var/db.container", lines("[Container]", "Image="+baseImage, "RunInit=true", "Secret=pw", "Exec=sleep 99999", install))
		const set = "nodectl group set db -f /var/db.container --parallel 2 --settle 1s"
		refuses(set, "db.service cannot start, because this node does not have the secret pw")
		first.Run("printf value | nodectl secret set pw --all; " + set)
		second.Run(`printf '[Service]\nLoadCredential=a:/run/corebox/secrets/pw\nExecStart=true\n' >/etc/systemd/system/by-hand.service`)
		refuses("nodectl secret delete pw", "needed by by-hand.service, db.service")
	})

	l.Step("a unit's container does not migrate", func() {
		refuses("box migrate systemd-db --to node2", "the unit db.service of group db would start it again")
		l.Write(first.Dir+"/var/start.sh", "docker run -d --init --name web "+baseImage+" sleep 99999")
		first.Run(`printf '[Service]\nType=oneshot\nExecStart=sh /var/start.sh\n` + install + `' >/etc/systemd/system/web.service; systemctl enable --now web`)
		refuses("box migrate web --to node2", "'systemctl disable --now web.service'")
		first.Run("systemctl disable --now web.service; box migrate web --to node2")
		require.Equal(l.T, "true", second.Run("docker inspect -f {{.State.Running}} web"))
	})

	l.Step("a unit that waits for a secret is a problem", func() {
		first.Run("nodectl secret delete pw --force")
		first.Await("", "test ! -e /run/corebox/secrets/pw")
		first.Run("systemctl restart --no-block db")
		first.Await("waits for the secret pw", "nodectl problems || true")
		first.Run("nodectl group delete db --yes")
	})

	l.Step("one crash fails a canary", func() {
		set := func(script, options string) string {
			c := new(config)
			c.addUnit(unit{Name: "worker.service", Enabled: true, Contents: lines("[Service]", "ExecStart=sh -c '"+script+"'", "Restart=always", install)})
			l.Write(first.Dir+"/var/worker.bu", c.butane())
			return "nodectl group set worker -f /var/worker.bu " + options
		}
		first.Run(set("sleep 99999", "--parallel 2"))
		refuses(set("test -e /run/crashed && sleep 99999; touch /run/crashed; sleep 6; exit 1", "--canary 1 --soak 1m"), "has crashed (exit-code)")
		require.NotContains(l.T, second.Run("systemctl cat worker"), "crashed")
	})

	l.Step("one crash of a Compose service fails a canary", func() {
		set := func(script, options string) string {
			l.Write(first.Dir+"/var/shop/compose.yaml", lines("services:", "  worker:", "    image: "+baseImage, "    init: true", "    restart: always", "    command: [sh, -c, '"+script+"']"))
			return "nodectl group set shop -f /var/shop/compose.yaml " + options
		}
		first.Run(set("sleep 99999", "--parallel 2"))
		refuses(set("test -e /crashed && sleep 99999; echo >/crashed; sleep 15; exit 1", "--canary 1 --soak 1m"), "while the node is a canary")
		require.NotContains(l.T, second.Run("docker inspect -f {{.Args}} shop-worker-1"), "crashed")
	})
}
