//go:build full

package helper_test

import "testing"

func TestPipelineAppliesAndOperatorRestarts(t *testing.T) {
	t.Parallel()
	l := newLab(t, "role=shop")
	n := l.first
	n.WriteFile("/repo/shop/.env", "WORD=first-word\n")
	n.WriteFile("/repo/shop/compose.yaml", `
x-corebox: {selector: role=shop, settle: 0s}
services:
  web:
    image: 127.0.0.1:5000/app:1
    command: sh -c 'echo started; exec sleep 9999'
    environment: [WORD]
`)
	const apply = "nodectl apply repo --credentials ci "
	n.says("nodectl credentials ci --group shop")
	n.refuses(apply, "only an operator can create group shop")
	n.says("nodectl apply repo", "shop: revision 1 is on 1 of 1 nodes")
	n.says(apply+"--dry-run", "shop: unchanged")

	n.WriteFile("/repo/shop/.env", "WORD=second-word\n")
	n.WriteFile("/repo/shop/Dockerfile", "FROM 127.0.0.1:5000/app:1\nENV BUILT=yes\n")
	n.sh("sed -i 's/image: .*/build: ./' repo/shop/compose.yaml")
	n.refuses(apply+"--dry-run", "exit status 3", "shop: would get revision 2")
	n.says(apply, "shop: revision 2 is on 1 of 1 nodes")
	n.says("box exec shop-web-1 sh -c 'echo $WORD $BUILT'", "second-word yes")
	n.says(apply+"--dry-run", "shop: unchanged")

	before := n.start("shop-web-1")
	n.says("nodectl restart web", "n1: restarting shop-web-1")
	if n.start("shop-web-1") == before {
		t.Error("the container was not restarted")
	}
	n.says("nodectl logs --container shop/web", "n1 shop/web: started")

	n.sh("box stop shop-web-1")
	n.await("n1: workload shop-web-1: it has exited", "nodectl nodes")
	n.sh("box system prune -af")
	n.says(apply+"; box exec shop-web-1 sh -c 'echo $BUILT'", "shop: unchanged", "yes")
}
